/* wait.c - see wait.h. */
#include "port/cooperate/wait.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/param.h>
#include "port/fd.h"
#include "proc/schedule/schedule.h"

struct esi_libc_calls esi_libc;

/* Not under a lock of ours: a constructor may call this while its thread holds the loader's. */
bool esi_libc_calls_find(void)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
#define FIND(name) .name = (__typeof__(name) *)esi_import_definition(#name),
    const struct esi_libc_calls found = {ESI_LIBC_CALLS(FIND)};
    pthread_mutex_lock(&lock);
    if (!esi_libc.read)
        esi_libc = found;
    pthread_mutex_unlock(&lock);
    return found.read != NULL;
}

static int cooperate_wait(const struct pollfd *fds, size_t count, uint64_t until_ns, int code_if_closed)
{
    if (until_ns != ESI_NO_DEADLINE && esi_clock_now_ns() >= until_ns)
        return EAGAIN;
    const int saved_errno = *es_errno();
    struct esi_library_wait wait;
    esi_library_wait_begin(&wait);
    /* The library expects no error from us. Where the poller refuses, it tries each millisecond. */
    if (esi_fds_watch(wait.self, fds, count) != ES_OK)
        until_ns = MIN(until_ns, esi_clock_now_ns() + ESI_NS_PER_MS);
    esi_fds_wait(wait.self, until_ns);
    const bool is_closed = code_if_closed && esi_fds_was_closed(wait.self, fds->fd);
    esi_fds_unwatch(wait.self);
    const bool is_alive = esi_library_wait_end(&wait);
    *es_errno() = saved_errno;
    if (!is_alive)
        return ECONNRESET;
    return is_closed ? code_if_closed : 0;
}

int esi_cooperate_wait(const struct pollfd *fds, size_t count, uint64_t until_ns)
{
    return cooperate_wait(fds, count, until_ns, 0);
}

int esi_cooperate_wait_one(int fd, short events, uint64_t until_ns)
{
    return cooperate_wait(&(struct pollfd){.fd = fd, .events = events}, 1, until_ns, EBADF);
}

int esi_cooperate_charge(int fd)
{
    if (esi_library_charge() || (fd >= 0 && !esi_cooperate_is_blocking(fd)))
        return 0;
    struct esi_library_wait wait;
    esi_library_wait_begin(&wait);
    if (!wait.self->is_doomed)
        esi_yield(wait.self);
    return esi_library_wait_end(&wait) ? 0 : ECONNRESET;
}

uint64_t esi_cooperate_until(const struct timespec *duration)
{
    const time_t century_s = (time_t)100 * 365 * 24 * 3600;
    if (!duration || duration->tv_sec > century_s)
        return ESI_NO_DEADLINE;
    return esi_clock_now_ns() + (uint64_t)duration->tv_sec * ESI_NS_PER_S + (uint64_t)duration->tv_nsec;
}

struct timespec esi_cooperate_left(uint64_t until_ns)
{
    const uint64_t now_ns = esi_clock_now_ns();
    const uint64_t left_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    return (struct timespec){(time_t)(left_ns / ESI_NS_PER_S), (long)(left_ns % ESI_NS_PER_S)};
}

uint64_t esi_cooperate_socket_until(int fd, int option)
{
    struct timeval limit;
    socklen_t size = sizeof limit;
    if (getsockopt(fd, SOL_SOCKET, option, &limit, &size) != 0 || (!limit.tv_sec && !limit.tv_usec))
        return ESI_NO_DEADLINE;
    return esi_cooperate_until(&(struct timespec){limit.tv_sec, limit.tv_usec * 1000});
}

bool esi_cooperate_is_blocking(int fd)
{
    const int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && !(flags & O_NONBLOCK);
}
