/* port/fd.h - processes that wait for descriptors.
 *
 * A function of this module tries its system call first. If the call would block, the function waits here and
 * then tries again. Any number of processes may wait for one descriptor. All those whose event may have come
 * are woken, and those that are too late wait again. This file does not read or write descriptors. */
#ifndef PORT_FD_H
#define PORT_FD_H

#include <poll.h>
#include <engset/port.h>
#include "proc/process/process.h"

struct esi_descriptor;
struct esi_fd_waiter;

/* Waits until `fd` may be ready for `wanted` (ESI_POLL_IN, ESI_POLL_OUT or both). Only a system call tells
 * whether it is. The deadline is as in engset/port.h. Call from: the process itself, in the runtime. Does not
 * return if the process is ended in the meantime.
 *   ES_ETIMEOUT  the deadline has passed, or this process is ending and may not wait
 *   ES_ECLOSED   es_close() closed it in the meantime
 *   ES_EINVAL    not a descriptor, or one that is always ready
 *   ES_ELIMIT    the number is too large, or this OS process has too many watches
 *   ES_ENOMEM, ES_EOS */
ES_CHECKED es_err esi_fd_wait(struct esi_process *self, int fd, uint32_t wanted, int64_t deadline_ns);

/* As esi_fd_wait(), for a descriptor whose generation was `generation` before the caller tried its call.
 * ES_ECLOSED: it was closed since. */
es_err esi_descriptor_wait(struct esi_process *self, struct esi_descriptor *d, uint32_t generation,
                           uint32_t wanted, int64_t deadline_ns);

/* A wait for several descriptors has three steps, all by the process itself, in the runtime. The first takes the
 * entries of poll(2), and has the errors of esi_fd_wait(). The second returns when one may be ready, at `until_ns` of
 * the node's clock, or when the process is doomed. The third is due after an error, too. An event wakes only one
 * of the processes that wait with `is_exclusive`; while the descriptor stays ready, further events follow. */
ES_CHECKED es_err esi_fds_watch(struct esi_process *self, const struct pollfd *fds, size_t count,
                                bool is_exclusive);
void esi_fds_wait(struct esi_process *self, uint64_t until_ns);
void esi_fds_unwatch(struct esi_process *self);

/* Calls `ready(tag)` each time `fd` may be ready for `wanted` (as above), until it returns true. It is
 * called by any worker thread, in the runtime, under the descriptor's lock. It must be short, must not
 * wait, and must not call a function of this header. Closing `fd` does not call it. `*out` belongs to the
 * caller until esi_fd_watch_end(). Errors as for esi_fd_wait(). Call in the runtime. */
struct esi_fd_watch;
ES_CHECKED es_err esi_fd_watch_begin(int fd, uint32_t wanted, bool (*ready)(void *tag), void *tag,
                                     struct esi_fd_watch **out);

/* Ends a watch. After this, `ready` is not running and will not be called. Call in the runtime. */
void esi_fd_watch_end(struct esi_fd_watch *watch);

/* A watch in the caller's memory. At first `watch` (descriptor.h) has only `descriptor`, `ready` and `tag`.
 * Each call replaces `wanted`. 0 ends the watch, and is due after an error, too. Only a call that adds an
 * event can fail. Call in the runtime. */
es_err esi_fd_watch_set(struct esi_fd_waiter *watch, uint32_t wanted);

/* For a watch with other fields than those, and a `wanted` that never changes. Leaving is due after an error,
 * too; `ready` is then not running and will not be called. Errors as for esi_descriptor_wait(). Call in the
 * runtime. */
ES_CHECKED es_err esi_fd_waiter_enter(struct esi_fd_waiter *w, uint32_t generation);
void esi_fd_waiter_leave(struct esi_fd_waiter *w);

/* The events of poll(2) that the public functions accept. */
enum { ESI_FD_EVENTS = POLLIN | POLLOUT | POLLPRI };
#define ESI_FD_EVENTS_RULE "events may be POLLIN, POLLOUT or both, and POLLPRI"

/* Converts events of poll(2) to `wanted`. */
uint16_t esi_fd_wanted(int events);

/* The events of poll(2) that `fd` has now, 0 if there are none, or an error. The process itself, in the
 * runtime. */
int64_t esi_fd_poll(struct esi_process *self, int fd, int events);

/* Converts a deadline of engset/port.h to the form that the clock and the timer wheel use. */
uint64_t esi_fd_until(int64_t deadline_ns);

/* Enters the runtime and returns the calling process in `*out`. ES_ENOPROC: the calling thread is not a
 * process, and has not entered. `call` names the function for the error text. */
ES_CHECKED es_err esi_fd_enter(const char *call, struct esi_process **out);

/* Sets the error text for a failed system call in `call`; `code` is its errno. Returns ES_EOS, or ES_ECLOSED
 * for a closed descriptor. Call from: the process itself, in the runtime. */
es_err esi_fd_refused(struct esi_process *self, const char *call, int code);

/* Sets the error text for a wait that failed, and returns `error`. Call from: the process itself, in the
 * runtime. */
es_err esi_fd_wait_failed(struct esi_process *self, const char *call, int fd, es_err error);

#endif
