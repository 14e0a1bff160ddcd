/* port/cooperate/wait.h - what the replacements of libc's waiting functions share.
 *
 * Each gives what Linux gives. It tries its call so that it cannot block, waits here, and tries again. The tries run
 * outside the runtime, so the kernel checks the caller's buffers as it would without us.
 *
 * A call is rare if poll(2) does not tell when it can go on. It then blocks its thread in the real call. Where that
 * would stop other processes, in a foreign loop or on a shared thread, it is tried again after growing pauses.
 *
 * A variable that is not initialized may hold an old copy of the address of errno. If its frame lasts through a wait,
 * the process keeps its thread (proc/affinity/errno_search.h). So initialize it, or keep its function out of line. */
#ifndef PORT_COOPERATE_WAIT_H
#define PORT_COOPERATE_WAIT_H

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#include "platform/clock.h"
#include "proc/libc/registry.h"
#include "proc/schedule/current.h"
#include "proc/schedule/library_wait.h"

/* The replacements in the other files of this folder. */
extern const struct esi_layer esi_connection_layer, esi_poll_layer, esi_resolver_layer, esi_sleep_layer,
    esi_transfer_layer;

/* clang-format off */
#define ESI_LIBC_CALLS(X) \
    X(accept4) X(clock_nanosleep) X(connect) X(epoll_pwait) X(getaddrinfo) X(getsockopt) X(poll) X(ppoll) \
    X(pselect) X(read) X(readv) X(recvfrom) X(recvmsg) X(sendmsg) X(sendto) X(write) X(writev)
/* clang-format on */

/* The replacements call libc through these. Where the runtime is linked into a module that cooperates, the plain
 * names lead back to the replacements. */
#define ESI_LIBC_FIELD(name) __typeof__(name) *name;
extern struct esi_libc_calls {
    ESI_LIBC_CALLS(ESI_LIBC_FIELD)
} esi_libc;

/* Fills them in, before the first call is redirected. False: libc is linked statically. Any thread. */
bool esi_libc_calls_find(void);

#define ESI_COOPERATE_ROW(function, by)                        \
    {                                                          \
        .name = #function, .replacement = (esi_function *)(by) \
    }

/* ---- a call ---- */

/* As esi_library_mode(), for a call that may wait. It first lets other processes run if the turn is over. A call for
 * a descriptor with O_NONBLOCK is no wait for its caller, and does not; `fd` may be -1. */
enum esi_library_mode esi_cooperate_begin(int fd);

/* What a call waits for. The fields below `is_exclusive` begin as 0. */
struct esi_waiting {
    struct pollfd one;  /* of a call on one file. A wait may change its number: port/file_hold.h */
    struct pollfd *fds; /* of a poll, if `one` has no events */
    size_t count;
    uint64_t until_ns;
    bool is_rare;
    bool may_miss_event; /* it also tries after growing pauses, of up to a second */
    bool is_exclusive;   /* the call uses up what it waits for, so an event wakes one such waiter */
    int futile_count;    /* tries in a row that have failed although poll(2) saw an event */
    uint64_t pause_ns;
    struct esi_file_user *user;
};

enum esi_waited {
    ESI_WAITED_RETRY,
    ESI_WAITED_TIMEOUT, /* `until_ns` had come before */
    ESI_WAITED_KILLED,
    ESI_WAITED_BLOCK, /* make the real call */
};

/* Waits until the call may succeed. */
enum esi_waited esi_cooperate_wait(struct esi_waiting *waiting);

/* May the caller block its thread? It may move to another one for that. */
bool esi_cooperate_take_thread(void);

/* Ends a call that may have waited. Returns `result`, and sets errno: to `error`, or if that is 0 to what it was
 * before the call. */
ssize_t esi_cooperate_end(struct esi_waiting *waiting, ssize_t result, int error, int errno_before);

/* For a call that has no flag against blocking. True: `one` has an event, and no other process of this node makes
 * such a call on it before esi_cooperate_unclaim(). */
bool esi_cooperate_claim(struct esi_waiting *waiting);
void esi_cooperate_unclaim(const struct esi_waiting *waiting);

/* ---- times and descriptors ---- */

/* The time that lies `duration` ahead; NULL: none does. */
uint64_t esi_cooperate_until(const struct timespec *duration);

/* The time that is left of that. */
struct timespec esi_cooperate_left(uint64_t until_ns);

/* When a call that begins to wait now ends by the socket's option SO_RCVTIMEO or SO_SNDTIMEO. */
uint64_t esi_cooperate_socket_until(int fd, int option);

/* Returns an option of the level SOL_SOCKET; -1: `fd` is no socket. */
int esi_cooperate_option(int fd, int option);

/* Returns the events of poll(2) that `fd` has now. */
int esi_cooperate_events(int fd, int events);

/* Is `fd` open, and without O_NONBLOCK? */
bool esi_cooperate_is_blocking(int fd);

/* Could a peer reset `fd`? Then a kill looks so. On any other descriptor a kill interrupts a wait, as a signal does. */
bool esi_cooperate_is_connection(int fd);

static inline bool esi_duration_is_valid(const struct timespec *duration)
{
    return duration->tv_sec >= 0 && duration->tv_nsec >= 0 && duration->tv_nsec < (long)ESI_NS_PER_S;
}

/* The error of a system call with this result, or 0. */
static inline int esi_cooperate_error(ssize_t result)
{
    return result < 0 ? esi_errno_get() : 0;
}

/* For `return`. */
static inline int esi_cooperate_fail(int code)
{
    esi_errno_set(code);
    return -1;
}

#endif
