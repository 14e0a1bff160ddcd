/* tests/port/waiting_library.h - a shared library that does not know Engset, and waits as client libraries do. */
#ifndef TESTS_PORT_WAITING_LIBRARY_H
#define TESTS_PORT_WAITING_LIBRARY_H

#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* clang-format off */
#define WAITING_IMPORTS(X) \
    X(read) X(readv) X(write) X(writev) X(recv) X(recvfrom) X(recvmsg) X(send) X(sendto) X(sendmsg) X(connect) \
    X(accept) X(getsockopt) X(poll) X(ppoll) X(select) X(pselect) X(epoll_wait) X(sleep) X(usleep) X(nanosleep) X(clock_nanosleep)
/* clang-format on */

struct waiting_library {
/* These lead where the library's own calls of libc lead. */
#define WAITING_FIELD(name) __typeof__(name) *name;
    WAITING_IMPORTS(WAITING_FIELD)

    /* Reads a byte. Returns errno, through an address that it has taken before the read, or 0. */
    int (*ask)(int fd);
    /* The same with a fortified read(2), and under a mutex of its own. */
    int (*ask_fortified)(int fd);
    int (*ask_under_lock)(int fd);
    /* Reads until it gets a byte, whatever the error. */
    void (*insist)(int fd);
    /* Calls `ask(fd)` from a frame of its own. */
    int (*relay)(int (*ask)(int fd), int fd);
    int (*relay_under_lock)(int (*ask)(int fd), int fd);
    int (*relay_under_stream_lock)(int (*ask)(int fd), int fd);
};

/* Not variables: the program would get a copy, with the addresses that the loader has stored. */
const struct waiting_library *library_plain(void), *library_local(void), *library_unnamed(void);

#endif
