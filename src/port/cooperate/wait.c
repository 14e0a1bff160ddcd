/* wait.c - lets a redirected call wait in the node's poller, or decides that it blocks its thread. */
#include "port/cooperate/wait.h"

#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <sys/param.h>
#include "base/assert.h"
#include "port/descriptor.h"
#include "port/fd.h"
#include "port/file_hold.h"
#include "proc/process/end_state.h"
#include "proc/schedule/current.h"
#include "proc/schedule/schedule.h"

/* Another caller may take what an event has brought. After so many futile tries the event itself is of no use. */
enum { FUTILE_MAX = 8 };

/* The longest pause is so many times the first. */
enum { PAUSE_GROWTH = 32, PAUSE_MAX_NS = 32 * ESI_NS_PER_MS };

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

/* ---- the file of a call ---- */

/* Without memory the call goes on with the plain number. */
static void waiting_hold_file(struct esi_waiting *waiting)
{
    struct esi_process *self = waiting->one.events ? esi_enter_in_place() : NULL;
    if (!self)
        return;
    struct esi_descriptor *d;
    if (waiting->user)
        esi_file_use_end(waiting->user);
    else if (esi_descriptor_make(waiting->one.fd, &d) == ES_OK)
        waiting->user = esi_file_user_open(self, d);
    esi_leave();
}

static void waiting_use_file(struct esi_waiting *waiting)
{
    if (waiting->user)
        waiting->one.fd = esi_file_use_begin(waiting->user);
}

static void waiting_leave_file(const struct esi_waiting *waiting)
{
    if (waiting->user)
        esi_file_use_end(waiting->user);
}

/* ---- waiting; in the runtime ---- */

static uint64_t waiting_pause_end(struct esi_waiting *waiting, uint64_t pause_max_ns)
{
    waiting->pause_ns = MIN(MAX(2 * waiting->pause_ns, pause_max_ns / PAUSE_GROWTH), pause_max_ns);
    return MIN(waiting->until_ns, esi_clock_now_ns() + waiting->pause_ns);
}

/* The second poll(2) sees an event that a close has taken from the poller, and one that does not help the call. */
static void waiting_await_event(struct esi_waiting *waiting, struct esi_process *self)
{
    struct pollfd *fds = waiting->one.events ? &waiting->one : waiting->fds;
    const size_t count = waiting->one.events ? 1 : waiting->count;
    waiting_use_file(waiting);
    const es_err error = esi_fds_watch(self, fds, count, waiting->is_exclusive);
    const bool has_event = waiting->one.fd < 0 || (count > 0 && esi_libc.poll(fds, count, 0) != 0);
    waiting_leave_file(waiting);
    if (error != ES_OK || has_event) {
        waiting->futile_count++;
    } else {
        waiting->futile_count = 0;
        esi_fds_wait(self,
                     waiting->may_miss_event ? waiting_pause_end(waiting, ESI_NS_PER_S) : waiting->until_ns);
    }
    esi_fds_unwatch(self);
}

static enum esi_waited waiting_wait(struct esi_waiting *waiting, struct esi_process *self)
{
    esi_check(waiting->futile_count <= FUTILE_MAX);
    if (!waiting->is_rare && waiting->futile_count < FUTILE_MAX) {
        waiting_await_event(waiting, self);
        return ESI_WAITED_RETRY;
    }
    /* The real call would begin its time limit anew. */
    const bool may_block = !waiting->pause_ns || waiting->until_ns == ESI_NO_DEADLINE;
    if (may_block && esi_library_block_begin(self))
        return ESI_WAITED_BLOCK;
    esi_fds_wait(self, waiting_pause_end(waiting, PAUSE_MAX_NS));
    waiting->futile_count = FUTILE_MAX - 1;
    return ESI_WAITED_RETRY;
}

/* ---- a call ---- */

enum esi_library_mode esi_cooperate_begin(int fd)
{
    const enum esi_library_mode mode = esi_library_mode();
    if (mode != ESI_LIBRARY_WAITS || esi_library_charge() || (fd >= 0 && !esi_cooperate_is_blocking(fd)))
        return mode;
    struct esi_process *self = esi_library_wait_begin();
    if (!self)
        return ESI_LIBRARY_BLOCKS;
    if (!esi_process_is_doomed(self))
        esi_yield(self);
    return esi_library_wait_end(self) ? ESI_LIBRARY_WAITS : ESI_LIBRARY_FAILS;
}

enum esi_waited esi_cooperate_wait(struct esi_waiting *waiting)
{
    if (waiting->until_ns != ESI_NO_DEADLINE && esi_clock_now_ns() >= waiting->until_ns)
        return ESI_WAITED_TIMEOUT;
    waiting_hold_file(waiting);
    struct esi_process *self = esi_library_wait_begin();
    if (!self)
        return ESI_WAITED_BLOCK;
    const enum esi_waited waited =
        esi_process_is_doomed(self) ? ESI_WAITED_KILLED : waiting_wait(waiting, self);
    waiting_use_file(waiting);
    if (waited == ESI_WAITED_BLOCK || esi_process_is_doomed(self))
        waiting_leave_file(waiting);
    if (esi_library_wait_end(self))
        return waited;
    esi_library_count_failure();
    return ESI_WAITED_KILLED;
}

bool esi_cooperate_take_thread(void)
{
    struct esi_process *self = esi_library_wait_begin();
    if (!self)
        return true;
    const bool has_thread = esi_library_block_begin(self);
    esi_library_wait_end(self);
    return has_thread;
}

ssize_t esi_cooperate_end(struct esi_waiting *waiting, ssize_t result, int error, int errno_before)
{
    struct esi_process *self = waiting->user ? esi_enter_in_place() : NULL;
    if (self) {
        esi_file_user_close(self, waiting->user);
        esi_leave();
    }
    esi_library_block_end();
    esi_errno_set(error ? error : errno_before);
    return error ? -1 : result;
}

/* The id of the process that makes such a call, by the descriptor's number. One that has ended holds nothing. */
static _Atomic(uint64_t) *claim_of(const struct esi_waiting *waiting)
{
    enum { CLAIMS = 509 };
    static _Atomic(uint64_t) claims[CLAIMS];
    return &claims[(unsigned)waiting->one.fd % CLAIMS];
}

/* A claim lasts for two system calls. If it stays, its call has lost to another OS process, and blocks. */
bool esi_cooperate_claim(struct esi_waiting *waiting)
{
    enum { CLAIM_WAIT_NS = 5 * ESI_NS_PER_MS };
    const uint64_t self = esi_current_id();
    const uint64_t until_ns = esi_clock_now_ns() + CLAIM_WAIT_NS;
    while (esi_cooperate_events(waiting->one.fd, waiting->one.events) && esi_clock_now_ns() < until_ns) {
        uint64_t holder = *claim_of(waiting);
        const bool is_free = !holder || holder == self || esi_process_has_ended(holder);
        if (!is_free || !atomic_compare_exchange_strong(claim_of(waiting), &holder, self)) {
            sched_yield();
            continue;
        }
        if (esi_cooperate_events(waiting->one.fd, waiting->one.events))
            return true;
        esi_cooperate_unclaim(waiting);
    }
    return false;
}

void esi_cooperate_unclaim(const struct esi_waiting *waiting)
{
    *claim_of(waiting) = 0;
}

/* ---- times and descriptors ---- */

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
    if (esi_libc.getsockopt(fd, SOL_SOCKET, option, &limit, &size) != 0 || (!limit.tv_sec && !limit.tv_usec))
        return ESI_NO_DEADLINE;
    return esi_cooperate_until(&(struct timespec){limit.tv_sec, limit.tv_usec * 1000});
}

bool esi_cooperate_is_blocking(int fd)
{
    const int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && !(flags & O_NONBLOCK);
}

int esi_cooperate_option(int fd, int option)
{
    int value = 0;
    socklen_t size = sizeof value;
    return esi_libc.getsockopt(fd, SOL_SOCKET, option, &value, &size) == 0 ? value : -1;
}

int esi_cooperate_events(int fd, int events)
{
    struct pollfd one = {.fd = fd, .events = (short)events};
    if (fd < 0)
        return POLLNVAL;
    return esi_libc.poll(&one, 1, 0) > 0 ? one.revents : 0;
}

bool esi_cooperate_is_connection(int fd)
{
    const int type = esi_cooperate_option(fd, SO_TYPE);
    return (type == SOCK_STREAM || type == SOCK_SEQPACKET) && esi_cooperate_option(fd, SO_ACCEPTCONN) == 0;
}
