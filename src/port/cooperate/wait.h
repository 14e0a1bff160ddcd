/* port/cooperate/wait.h - what the replacements of libc's waiting functions share.
 *
 * Each asks esi_library_mode() first. It then tries its call so that it cannot block, waits here, and tries again.
 * All this runs outside the runtime, so the kernel checks the library's pointers as it would without us. */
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
#include "platform/imports.h"
#include "proc/schedule/library_wait.h"

/* The tables of the other files of this folder. */
extern const struct esi_import esi_connection_imports[], esi_lookup_call_imports[], esi_poll_imports[],
    esi_sleep_imports[], esi_transfer_imports[];

/* clang-format off */
#define ESI_LIBC_CALLS(X) \
    X(accept4) X(clock_nanosleep) X(connect) X(epoll_pwait) X(epoll_wait) X(getaddrinfo) X(getsockopt) X(poll) \
    X(ppoll) X(pselect) X(read) X(readv) X(recvmsg) X(sendmsg) X(write) X(writev)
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

/* Waits until one of `fds` may be ready, or until `until_ns` of the node's clock. Keeps errno. Returns
 *   0           try again
 *   EAGAIN      that time had come before the call
 *   ECONNRESET  the process is killed */
int esi_cooperate_wait(const struct pollfd *fds, size_t count, uint64_t until_ns);

/* The same for a call that then uses `fd`. EBADF: it was closed meanwhile, and the number may be another's. */
int esi_cooperate_wait_one(int fd, short events, uint64_t until_ns);

/* For a call that may wait, and perhaps need not: lets other processes run if the turn of this one is over. A call
 * for a descriptor with O_NONBLOCK is no wait for the library, and does not; `fd` may be -1. Returns 0 or ECONNRESET. */
int esi_cooperate_charge(int fd);

/* The time that lies `duration` ahead; NULL: none does. */
uint64_t esi_cooperate_until(const struct timespec *duration);

/* The time that is left of that. */
struct timespec esi_cooperate_left(uint64_t until_ns);

/* When a call that begins to wait now ends by the socket's option SO_RCVTIMEO or SO_SNDTIMEO. */
uint64_t esi_cooperate_socket_until(int fd, int option);

/* Is `fd` open, and without O_NONBLOCK? */
bool esi_cooperate_is_blocking(int fd);

static inline bool esi_duration_is_valid(const struct timespec *duration)
{
    return duration->tv_sec >= 0 && duration->tv_nsec >= 0 && duration->tv_nsec < (long)ESI_NS_PER_S;
}

/* For `return`. */
static inline int esi_cooperate_fail(int code)
{
    *es_errno() = code;
    return -1;
}

#endif
