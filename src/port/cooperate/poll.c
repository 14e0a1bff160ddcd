/* poll.c - poll(2), select(2) and epoll_wait(2) of code that cooperates.
 *
 * A call that sets a signal mask is rare: its caller waits for a signal of the thread. */
#include <alloca.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/select.h>
#include "port/cooperate/wait.h"
#include "proc/libc/process_mask.h"

ES_NORETURN void __chk_fail(void);

static const struct timespec *duration_of_ms(int time_ms, struct timespec *out)
{
    *out = (struct timespec){time_ms / 1000, time_ms % 1000 * (long)ESI_NS_PER_MS};
    return time_ms < 0 ? NULL : out;
}

/* One of the three calls. */
struct poll_call {
    struct esi_waiting waiting;
    const sigset_t *mask;
    int (*run)(struct poll_call *call, const struct timespec *limit); /* the real call */
    /* For a killed process, after `run`: reports each connection as reset, and returns the new count. The library
     * then reads or writes, and that call fails. May be NULL. */
    int (*reset)(struct poll_call *call, int ready);
};

static const struct timespec no_time;

/* A poll without time to wait is no wait for its caller. */
static enum esi_library_mode poll_begin(const struct timespec *limit)
{
    if (limit && !esi_duration_is_valid(limit))
        return ESI_LIBRARY_BLOCKS;
    return limit && !limit->tv_sec && !limit->tv_nsec ? esi_library_mode() : esi_cooperate_begin(-1);
}

static int poll_try(struct poll_call *call, bool is_killed)
{
    const int ready = call->run(call, &no_time);
    if (ready < 0 || !is_killed || !call->reset)
        return ready;
    esi_library_count_failure();
    return call->reset(call, ready);
}

static int poll_until_done(struct poll_call *call, enum esi_library_mode mode, const struct timespec *limit)
{
    const int errno_before = esi_errno_get();
    call->waiting.until_ns = esi_cooperate_until(limit);
    call->waiting.is_rare = call->mask != NULL;
    int ready = poll_try(call, mode == ESI_LIBRARY_FAILS);
    enum esi_waited waited = ESI_WAITED_RETRY;
    while (ready == 0 && waited == ESI_WAITED_RETRY) {
        waited = esi_cooperate_wait(&call->waiting);
        if (waited == ESI_WAITED_RETRY || waited == ESI_WAITED_KILLED)
            ready = poll_try(call, waited == ESI_WAITED_KILLED);
    }
    if (waited == ESI_WAITED_BLOCK) {
        const struct timespec left = esi_cooperate_left(call->waiting.until_ns);
        ready = call->run(call, limit ? &left : NULL);
    }
    const int error = ready == 0 && waited == ESI_WAITED_KILLED ? EINTR : esi_cooperate_error(ready);
    return (int)esi_cooperate_end(&call->waiting, ready, error, errno_before);
}

/* ---- poll ---- */

static int poll_run(struct poll_call *call, const struct timespec *limit)
{
    return esi_libc.ppoll(call->waiting.fds, call->waiting.count, limit, call->mask);
}

static int poll_reset(struct poll_call *call, int ready)
{
    for (size_t i = 0; i < call->waiting.count; i++) {
        struct pollfd *one = &call->waiting.fds[i];
        if (!esi_cooperate_is_connection(one->fd))
            continue;
        if (!one->revents)
            ready++;
        one->revents = (short)(POLLERR | POLLHUP | (one->events & (POLLIN | POLLOUT | POLLRDHUP)));
    }
    return ready;
}

static int poll_ppoll(struct pollfd *fds, nfds_t count, const struct timespec *limit, const sigset_t *mask)
{
    sigset_t own_mask = {0};
    mask = esi_process_mask_for_wait(mask, &own_mask);
    const enum esi_library_mode mode = poll_begin(limit);
    if (mode == ESI_LIBRARY_BLOCKS)
        return esi_libc.ppoll(fds, count, limit, mask);
    struct poll_call call = {{.fds = fds, .count = count}, mask, poll_run, poll_reset};
    return poll_until_done(&call, mode, limit);
}

static int poll_poll(struct pollfd *fds, nfds_t count, int limit_ms)
{
    struct timespec limit;
    return poll_ppoll(fds, count, duration_of_ms(limit_ms, &limit), NULL);
}

static int poll_poll_chk(struct pollfd *fds, nfds_t count, int limit_ms, size_t bytes)
{
    if (bytes / sizeof *fds < count)
        __chk_fail();
    return poll_poll(fds, count, limit_ms);
}

static int poll_ppoll_chk(struct pollfd *fds, nfds_t count, const struct timespec *limit,
                          const sigset_t *mask, size_t bytes)
{
    if (bytes / sizeof *fds < count)
        __chk_fail();
    return poll_ppoll(fds, count, limit, mask);
}

/* ---- select ---- */

enum { SETS = 3 };
static const short events_of_set[SETS] = {POLLIN, POLLOUT, POLLPRI};

/* A set may be shorter or longer than an fd_set. The entries of `waiting` keep what the sets asked for. */
struct select_call {
    struct poll_call call;
    int count;
    fd_set *sets[SETS];
};

static unsigned long *set_word(fd_set *set, int fd)
{
    return (unsigned long *)set + fd / NFDBITS;
}

static bool set_has(fd_set *set, int fd)
{
    return set && (*set_word(set, fd) >> fd % NFDBITS & 1);
}

/* Writes the entries of poll(2) for the sets, and returns their number. `out` may be NULL. */
static size_t select_convert(const struct select_call *select, struct pollfd *out)
{
    size_t used = 0;
    for (int fd = 0; fd < select->count; fd++) {
        int events = 0;
        for (int i = 0; i < SETS; i++)
            events |= set_has(select->sets[i], fd) ? events_of_set[i] : 0;
        if (events && out)
            out[used] = (struct pollfd){.fd = fd, .events = (short)events};
        if (events)
            used++;
    }
    return used;
}

/* Puts `fd` into the sets of `events`, and returns how many did not have it. */
static int select_add(const struct select_call *select, int fd, int events)
{
    int added = 0;
    for (int i = 0; i < SETS; i++) {
        if (!(events & events_of_set[i]) || !select->sets[i] || set_has(select->sets[i], fd))
            continue;
        *set_word(select->sets[i], fd) |= 1ul << fd % NFDBITS;
        added++;
    }
    return added;
}

/* An earlier try has emptied the sets. */
static void select_refill(const struct select_call *select)
{
    const struct esi_waiting *waiting = &select->call.waiting;
    for (size_t i = 0; i < waiting->count; i++)
        select_add(select, waiting->fds[i].fd, waiting->fds[i].events);
}

static int select_run(struct poll_call *call, const struct timespec *limit)
{
    const struct select_call *select = ESI_CONTAINER_OF(call, struct select_call, call);
    select_refill(select);
    return esi_libc.pselect(select->count, select->sets[0], select->sets[1], select->sets[2], limit,
                            call->mask);
}

static int select_reset(struct poll_call *call, int ready)
{
    const struct select_call *select = ESI_CONTAINER_OF(call, struct select_call, call);
    for (size_t i = 0; i < call->waiting.count; i++) {
        const struct pollfd *one = &call->waiting.fds[i];
        if (esi_cooperate_is_connection(one->fd))
            ready += select_add(select, one->fd, one->events & (POLLIN | POLLOUT));
    }
    return ready;
}

/* The kernel reads the sets only as far as descriptors are open, so a large `count` may exceed their size. -1: it
 * is not known how far they may be read. */
static int select_readable_count(int count)
{
    return count <= FD_SETSIZE || !(esi_cooperate_events(count - 1, 0) & POLLNVAL) ? count : -1;
}

static int select_pselect(int count, fd_set *in, fd_set *out, fd_set *urgent, const struct timespec *limit,
                          const sigset_t *mask)
{
    sigset_t own_mask = {0};
    mask = esi_process_mask_for_wait(mask, &own_mask);
    const enum esi_library_mode mode = poll_begin(limit);
    if (mode == ESI_LIBRARY_BLOCKS || count < 0)
        return esi_libc.pselect(count, in, out, urgent, limit, mask);
    struct select_call select = {
        .call = {.mask = mask, .run = select_run, .reset = select_reset},
        .count = select_readable_count(count),
        .sets = {in, out, urgent},
    };
    struct esi_waiting *waiting = &select.call.waiting;
    waiting->count = select_convert(&select, NULL);
    if (select.count < 0 || waiting->count > FD_SETSIZE) {
        esi_cooperate_take_thread();
        return esi_libc.pselect(count, in, out, urgent, limit, mask);
    }
    waiting->fds =
        alloca(waiting->count * sizeof *waiting->fds); /* not malloc(): the process may end in the wait */
    select_convert(&select, waiting->fds);
    const int ready = poll_until_done(&select.call, mode, limit);
    if (ready < 0)
        select_refill(&select);
    return ready;
}

/* Linux writes the time that is left to `*limit`, and takes any number of microseconds. */
static int select_select(int count, fd_set *in, fd_set *out, fd_set *urgent, struct timeval *limit)
{
    if (!limit)
        return select_pselect(count, in, out, urgent, NULL, NULL);
    if (limit->tv_sec < 0 || limit->tv_usec < 0)
        return esi_cooperate_fail(EINVAL);
    const struct timespec duration = {MIN(limit->tv_sec, INT32_MAX) + limit->tv_usec / 1000000,
                                      limit->tv_usec % 1000000 * 1000};
    const uint64_t until_ns = esi_cooperate_until(&duration);
    const int ready = select_pselect(count, in, out, urgent, &duration, NULL);
    const struct timespec left = esi_cooperate_left(until_ns);
    *limit = (struct timeval){left.tv_sec, left.tv_nsec / 1000};
    return ready;
}

/* ---- epoll ---- */

struct epoll_call {
    struct poll_call call;
    struct epoll_event *events;
    int count;
};

static int epoll_run(struct poll_call *call, const struct timespec *limit)
{
    const struct epoll_call *epoll = ESI_CONTAINER_OF(call, struct epoll_call, call);
    const int limit_ms =
        limit ? (int)(limit->tv_sec * 1000 + howmany(limit->tv_nsec, (long)ESI_NS_PER_MS)) : -1;
    return esi_libc.epoll_pwait(call->waiting.one.fd, epoll->events, epoll->count, limit_ms, call->mask);
}

static int epoll_epoll_pwait(int fd, struct epoll_event *events, int count, int limit_ms,
                             const sigset_t *mask)
{
    sigset_t own_mask = {0};
    mask = esi_process_mask_for_wait(mask, &own_mask);
    struct timespec duration = {0};
    const struct timespec *limit = duration_of_ms(limit_ms, &duration);
    const enum esi_library_mode mode = poll_begin(limit);
    if (mode == ESI_LIBRARY_BLOCKS)
        return esi_libc.epoll_pwait(fd, events, count, limit_ms, mask);
    struct epoll_call epoll = {
        .call = {{.one = {.fd = fd, .events = POLLIN}, .is_exclusive = true}, mask, epoll_run, NULL},
        .events = events,
        .count = count,
    };
    return poll_until_done(&epoll.call, mode, limit);
}

static int epoll_epoll_wait(int fd, struct epoll_event *events, int count, int limit_ms)
{
    return epoll_epoll_pwait(fd, events, count, limit_ms, NULL);
}

static const struct esi_import poll_rows[] = {
    ESI_COOPERATE_ROW(poll, poll_poll),
    ESI_COOPERATE_ROW(ppoll, poll_ppoll),
    ESI_COOPERATE_ROW(__poll_chk, poll_poll_chk),
    ESI_COOPERATE_ROW(__ppoll_chk, poll_ppoll_chk),
    ESI_COOPERATE_ROW(select, select_select),
    ESI_COOPERATE_ROW(pselect, select_pselect),
    ESI_COOPERATE_ROW(epoll_wait, epoll_epoll_wait),
    ESI_COOPERATE_ROW(epoll_pwait, epoll_epoll_pwait),
    {.name = NULL},
};

const struct esi_layer esi_poll_layer = {
    .purpose = "blocks only the process, not its thread",
    .scope = ESI_SCOPE_COOPERATING,
    .rows = poll_rows,
    .hides = "ppoll __ppoll_chk pselect epoll_pwait", /* they adjust the mask themselves */
};
