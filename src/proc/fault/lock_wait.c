/* proc/fault/lock_wait.c - finds the processes that wait for a lock which an ended process may have held. */
#include "proc/fault/lock_wait.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "backtrace/search.h"
#include "proc/fault/libc_code.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/place.h"
#include "proc/schedule/watchdog/states.h"

enum { LOCK_UNKNOWN = 1 }; /* in place of an address */

/* The other functions of libc that wait for a lock. Their locks do not tell the holder. */
static struct esi_libc_set lock_functions;

/* The second word of a lock. */
union holder {
    struct {
        pid_t tid;
        uint32_t users;
    } mutex;
    pthread_t thread; /* of a stream */
};

/* By the index of the worker. Only the watchdog adds entries. No other lock is taken under `lock`. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct wait_entry {
    struct esi_lock_wait wait;
    uintptr_t address;
    union holder holder;
    uint32_t slice;
    bool is_new;
} * waits;
static int wait_count;

/* ---- the lock that a thread waits for ---- */

/* Reads a field of another thread, as the next. An old value only delays a report until the next check. */
static __attribute__((noinline, no_sanitize("thread"))) bool
worker_awaits_lock(const volatile struct esi_worker *w)
{
    return w->use.awaited == ESI_AWAITED_LOCK;
}

static __attribute__((noinline, no_sanitize("thread"))) bool
worker_holds_lock(const volatile struct esi_worker *w)
{
    return w->use.lock_count > 0;
}

/* glibc waits so for a mutex, a stream and its own locks. A timed wait looks like one for a condition or a
 * semaphore. */
static bool futex_is_for_lock(bool awaits_lock, uintptr_t operation, uintptr_t value)
{
    enum { CONTENDED = 2 };
    const int command = (int)operation & FUTEX_CMD_MASK;
    if ((uint32_t)value != CONTENDED)
        return false;
    return command == FUTEX_WAIT || (command == FUTEX_WAIT_BITSET && awaits_lock);
}

static bool frame_is_in_lock_function(struct esi_frame frame, struct esi_stack_span stack)
{
    for (int i = 0; i < ESI_LIBC_CALL_FRAMES && esi_module_kind_of(frame.pc - 1) == ESI_MODULE_LIBC; i++) {
        if (esi_libc_set_holds(&lock_functions, frame.pc - 1))
            return true;
        if (!esi_unwind_step(&frame, stack) && !esi_frame_search_caller(&frame, stack))
            break;
    }
    return false;
}

/* Returns the address of the lock for which the thread waits, or LOCK_UNKNOWN; 0: none. Where the arguments of
 * system calls are hidden, each wait in futex(2) may be one for a lock. `*word` gets the futex word, or 0. */
static uintptr_t lock_of_thread(const struct esi_worker *w, struct esi_stack_span stack, uintptr_t *word)
{
    *word = 0;
    struct esi_frame frame;
    uintptr_t arguments[ESI_SYSTEM_CALL_ARGUMENTS];
    const long number = esi_system_call_read(w->tid, &frame, arguments);
    if (number == ESI_SYSTEM_CALL_HIDDEN)
        return esi_thread_waits_in_futex(w->tid) ? LOCK_UNKNOWN : 0;
    if (number != SYS_futex)
        return 0;
    *word = arguments[0];
    if (frame_is_in_lock_function(frame, stack))
        return LOCK_UNKNOWN;
    return futex_is_for_lock(worker_awaits_lock(w), arguments[1], arguments[2]) ? arguments[0] : 0;
}

/* ---- its holder ---- */

/* Reads through a pipe: the wait may be over and the lock unmapped. All zero: unknown. */
static union holder holder_read(uintptr_t address)
{
    union holder holder = {0};
    int ends[2];
    if (address == LOCK_UNKNOWN || pipe2(ends, O_CLOEXEC) != 0)
        return holder;
    if (syscall(SYS_write, ends[1], address + sizeof holder, sizeof holder) != sizeof holder ||
        read(ends[0], &holder, sizeof holder) != sizeof holder)
        holder = (union holder){0};
    close(ends[0]);
    close(ends[1]);
    return holder;
}

static bool holder_is_tid(const union holder *holder)
{
    enum { TID_MAX = 1 << 22, USERS_MAX = 1 << 12 };
    return holder->mutex.tid > 0 && holder->mutex.tid <= TID_MAX && holder->mutex.users > 0 &&
           holder->mutex.users < USERS_MAX;
}

static bool holder_is_thread(const union holder *holder, pid_t tid, pthread_t thread)
{
    return holder_is_tid(holder) ? holder->mutex.tid == tid : holder->thread && holder->thread == thread;
}

static bool holder_has_run(const struct esi_abrupt_end *end, const void *holder)
{
    return holder_is_thread(holder, end->tid, end->thread);
}

/* Is the holder a thread of the program, or one whose process holds a lock or has not come back since the
 * wait began? */
static bool holder_may_be_alive(const union holder *holder, uintptr_t address,
                                const struct esi_worker *waiter)
{
    for (int i = 0; i < esi_worker_slots(); i++) {
        const struct esi_worker *w = atomic_load_explicit(&esi_node.workers[i], memory_order_acquire);
        uintptr_t word;
        if (!w || !holder_is_thread(holder, w->tid, w->self))
            continue;
        if (w == waiter || !w->current || lock_of_thread(w, (struct esi_stack_span){0, 0}, &word) == address)
            return false;
        return worker_holds_lock(w) || esi_watch_seen_since_ns(w) <= esi_watch_seen_since_ns(waiter);
    }
    return holder_is_tid(holder) && syscall(SYS_tgkill, getpid(), holder->mutex.tid, 0) == 0;
}

/* A process may take a lock on one thread and end on another. */
static enum esi_lock_evidence holder_find_end(const union holder *holder, uintptr_t address,
                                              const struct esi_worker *waiter, struct esi_abrupt_end *out)
{
    if (esi_abrupt_end_find(holder_has_run, holder, out))
        return ESI_EVIDENCE_LIBRARY;
    if (esi_abrupt_end_find(NULL, NULL, out) && !holder_may_be_alive(holder, address, waiter))
        return ESI_EVIDENCE_EARLIER;
    return ESI_EVIDENCE_NONE;
}

/* ---- called by other files ---- */

void esi_lock_waits_start(void)
{
    static const char *const names[] = {"pthread_rwlock_rdlock", "pthread_rwlock_clockrdlock",
                                        "pthread_rwlock_wrlock", "pthread_rwlock_clockwrlock",
                                        "pthread_once",          NULL};
    if (!lock_functions.count)
        esi_libc_set_add(&lock_functions, names, true);
    esi_abrupt_ends_clear();
    free(waits);
    waits = NULL;
    wait_count = 0;
}

bool esi_worker_sleeps_for_lock(const struct esi_worker *w)
{
    uintptr_t word;
    return lock_of_thread(w, (struct esi_stack_span){0, 0}, &word) != 0;
}

/* 0: the lock does not show one. A pthread_rwlock_t has small numbers in that place. */
static pid_t mutex_holder(const void *address)
{
    enum { RWLOCK_WORD_MAX = 3 };
    const union holder holder = holder_read((uintptr_t)address);
    return holder_is_tid(&holder) && holder.mutex.tid > RWLOCK_WORD_MAX ? holder.mutex.tid : 0;
}

/* kill() also finds a thread of another OS process, which may share the mutex. */
bool esi_lock_has_lost_holder(const void *address)
{
    struct esi_left_lock left;
    if (esi_left_lock_find((uintptr_t)address, &left))
        return true;
    const pid_t tid = mutex_holder(address);
    return tid && kill(tid, 0) != 0 && errno == ESRCH;
}

const void *esi_lock_awaited_by_holder(const void *address)
{
    struct esi_frame frame;
    uintptr_t arguments[ESI_SYSTEM_CALL_ARGUMENTS];
    const pid_t tid = mutex_holder(address);
    if (!tid || esi_system_call_read(tid, &frame, arguments) != SYS_futex)
        return NULL;
    return futex_is_for_lock(false, arguments[1], arguments[2]) ? (const void *)arguments[0] : NULL;
}

/* False: no memory. Under `lock`. */
static bool waits_grow_to(int count)
{
    if (count <= wait_count)
        return true;
    struct wait_entry *grown = realloc(waits, (size_t)count * sizeof *waits);
    if (!grown)
        return false;
    memset(grown + wait_count, 0, (size_t)(count - wait_count) * sizeof *waits);
    waits = grown;
    wait_count = count;
    return true;
}

bool esi_lock_wait_check(struct esi_worker *w, const struct esi_runner *runner)
{
    struct esi_lock_wait wait = {.id = runner->id, .name = runner->name};
    if (!esi_abrupt_end_find(NULL, NULL, &wait.end) && !esi_left_locks_exist())
        return false;
    uintptr_t word;
    const uintptr_t address = lock_of_thread(w, runner->span, &word);
    const union holder holder = address ? holder_read(address) : (union holder){0};
    if (address && esi_left_lock_find(word, &wait.left)) {
        wait.evidence = ESI_EVIDENCE_LEFT;
        wait.end = (struct esi_abrupt_end){.id = wait.left.holder};
    } else if (address) {
        wait.evidence = holder_find_end(&holder, address, w, &wait.end);
    }
    struct esi_text place;
    esi_text_init(&place, wait.place, sizeof wait.place);
    if (wait.evidence)
        esi_place_of(w->tid, runner->span, runner->function, &place);

    pthread_mutex_lock(&lock);
    if (!waits_grow_to(w->index + 1)) { /* the next check tries again */
        pthread_mutex_unlock(&lock);
        return false;
    }
    const struct esi_lock_wait *before = &waits[w->index].wait;
    const bool goes_on = before->id == wait.id && waits[w->index].slice == esi_watch_seen_slice(w);
    /* A later end with no better evidence does not replace the one that was reported. */
    if (!wait.evidence || !goes_on || wait.evidence > before->evidence) {
        waits[w->index].wait = wait;
        waits[w->index].slice = esi_watch_seen_slice(w);
        waits[w->index].is_new = true;
    }
    waits[w->index].address = address;
    waits[w->index].holder = holder;
    pthread_mutex_unlock(&lock);
    return wait.evidence != ESI_EVIDENCE_NONE;
}

static int wait_compare(const void *left, const void *right)
{
    const struct esi_lock_wait *a = left, *b = right;
    if (a->evidence != b->evidence)
        return a->evidence < b->evidence ? 1 : -1;
    return (a->end.id > b->end.id) - (a->end.id < b->end.id);
}

/* A lock that has passed to another holder is only contended. */
static bool wait_goes_on(int index)
{
    if (holder_read(waits[index].address).thread != waits[index].holder.thread)
        return false;
    const struct esi_worker *w = atomic_load_explicit(&esi_node.workers[index], memory_order_acquire);
    const struct esi_process *p = w ? w->current : NULL;
    return p && p->id == waits[index].wait.id && w->slice == waits[index].slice &&
           p->state != ES_STATE_STRANDED;
}

struct esi_lock_wait *esi_lock_waits_read(bool only_new, size_t *out_count)
{
    size_t count = 0;
    pthread_mutex_lock(&lock);
    struct esi_lock_wait *out = wait_count ? malloc((size_t)wait_count * sizeof *out) : NULL;
    for (int i = 0; out && i < wait_count; i++) {
        if (waits[i].wait.evidence && (waits[i].is_new || !only_new) && wait_goes_on(i))
            out[count++] = waits[i].wait;
        waits[i].is_new &= !only_new;
    }
    pthread_mutex_unlock(&lock);
    if (out)
        qsort(out, count, sizeof *out, wait_compare);
    *out_count = count;
    return out;
}

size_t esi_lock_waits_alike(const struct esi_lock_wait *first, size_t count)
{
    size_t alike = 1;
    while (alike < count && wait_compare(first, first + alike) == 0)
        alike++;
    return alike;
}
