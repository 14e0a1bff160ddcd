/* waiting_library.c - a library that waits as client libraries do. LIBRARY is the name of its function. */
#include "waiting_library.h"

#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#ifdef HAS_THREAD_LOCAL
static __thread volatile int call_count;
#else
static _Atomic(int) call_count;
#endif

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

ssize_t __read_chk(int fd, void *buffer, size_t bytes, size_t capacity);

/* libc declares these functions `const`, so a compiler may keep their results over a call. */
struct addresses {
    const void *host_error, *classes, *to_lower, *to_upper;
};

static void addresses_get(struct addresses *out)
{
    *out = (struct addresses){&h_errno, __ctype_b_loc(), __ctype_tolower_loc(), __ctype_toupper_loc()};
}

static int ask(int fd)
{
    char byte;
    int *volatile on_stack = &errno;
    void (*volatile get)(struct addresses *) = addresses_get;
    struct addresses before, now;
    get(&before);
    call_count++;
    errno = 0; /* the compiler keeps this address in a register */
    if (read(fd, &byte, 1) == 1)
        return errno;
    get(&now);
    return *on_stack == errno && memcmp(&before, &now, sizeof now) == 0 ? errno : -1;
}

static int ask_fortified(int fd)
{
    char byte;
    return __read_chk(fd, &byte, 1, sizeof byte) == 1 ? 0 : errno;
}

static int ask_under_lock(int fd)
{
    pthread_mutex_lock(&lock);
    const int code = ask(fd);
    pthread_mutex_unlock(&lock);
    return code;
}

static void insist(int fd)
{
    while (ask(fd) != 0)
        continue;
}

static int relay(int (*other)(int fd), int fd)
{
    const int code = other(fd);
    call_count++;
    return code;
}

static int relay_under_lock(int (*other)(int fd), int fd)
{
    pthread_mutex_lock(&lock);
    const int code = other(fd);
    pthread_mutex_unlock(&lock);
    return code;
}

static int relay_under_stream_lock(int (*other)(int fd), int fd)
{
    flockfile(stdin);
    const int code = other(fd);
    funlockfile(stdin);
    return code;
}

#define ENTRY(name) .name = name,
static const struct waiting_library table = {
    WAITING_IMPORTS(ENTRY).ask = ask,
    .ask_fortified = ask_fortified,
    .ask_under_lock = ask_under_lock,
    .insist = insist,
    .relay = relay,
    .relay_under_lock = relay_under_lock,
    .relay_under_stream_lock = relay_under_stream_lock,
};

__attribute__((visibility("default"))) const struct waiting_library *LIBRARY(void)
{
    return &table;
}
