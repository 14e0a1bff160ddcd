/* proc/fault/left_locks.c - keeps the locks that processes have left, and compares them with what each lock
 * shows. */
#include "proc/fault/left_locks.h"

#include <engset/node.h>
#include <errno.h>
#include <limits.h>
#include <linux/futex.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "proc/fault/report.h"
#include "proc/fault/report_text.h"
#include "proc/process/end_state.h"
#include "proc/process/limit_kill.h"
#include "proc/process/memory.h"
#include "proc/schedule/retire.h"
#include "proc/schedule/scheduler.h"

enum { LOCKS_MAX = 1024, SITES_MAX = 256 };

/* A mutex has its futex in its first word, and a pthread_rwlock_t has three in its first four. */
enum { FUTEX_WORDS = 4 };

/* Guards the following, except that waiters read the atomic ones without it. Those accesses are seq_cst:
 * libc/contended_locks.h. No other lock is taken under it. */
static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_left_lock locks[LOCKS_MAX];
static _Atomic(const void *) addresses[LOCKS_MAX]; /* of `locks` */
static _Atomic(size_t) lock_count;
static size_t evict_cursor;
static _Atomic(bool) needs_restart;
static _Atomic(bool) are_waiters_checked;

bool (*esi_left_locks_is_current_hook)(const void *address);

/* The calls that have taken those locks. A name costs a search in the module's file. */
static struct site {
    const void *return_address;
    char text[sizeof locks->site_text];
} sites[SITES_MAX];
static size_t site_count;

/* ---- what a lock shows ---- */

/* Returns where glibc stores the thread that holds the lock, or NULL. A robust mutex has other values there,
 * too, but only its holder can unlock it. */
const int *esi_lock_owner_word(const void *address, enum esi_lock_kind kind)
{
    if (kind == ESI_LOCK_MUTEX || kind == ESI_LOCK_OTHER_MUTEX)
        return &((const pthread_mutex_t *)address)->__data.__owner;
    if (kind == ESI_LOCK_WRITE)
        return &((const pthread_rwlock_t *)address)->__data.__cur_writer;
    return NULL;
}

/* False if the lock shows that the thread `tid` does not hold it, or is unmapped. The kernel compares the
 * word, which cannot fault: this operation wakes no waiter and moves none. */
static bool lock_may_be_held_by(const void *address, enum esi_lock_kind kind, pid_t tid)
{
    const int *owner = esi_lock_owner_word(address, kind);
    return !owner || syscall(SYS_futex, owner, FUTEX_CMP_REQUEUE_PRIVATE, 0, NULL, owner, tid) == 0;
}

static bool lock_can_die(enum esi_lock_kind kind)
{
    return kind == ESI_LOCK_MUTEX || kind == ESI_LOCK_WRITE;
}

/* A wake-up without a cause does no harm, and the kernel does not access the words. */
static void lock_wake_waiters(const struct esi_left_lock *left)
{
    const int *words = left->address;
    for (int i = 0; i < (left->kind == ESI_LOCK_WRITE ? FUTEX_WORDS : 1); i++)
        (void)syscall(SYS_futex, &words[i], FUTEX_WAKE_PRIVATE, INT_MAX); /* the address is aligned */
}

static bool thread_has_exited(pid_t tid)
{
    return syscall(SYS_tgkill, getpid(), tid, 0) != 0 && errno == ESRCH;
}

/* ---- the tables ---- */

static size_t locks_find(const void *address)
{
    const size_t count = lock_count;
    for (size_t i = 0; i < count; i++) {
        if (addresses[i] == address)
            return i;
    }
    return LOCKS_MAX;
}

/* Returns LOCKS_MAX if processes have crashed for all locks. Under `table_lock`. */
static size_t locks_choose_slot(void)
{
    if (lock_count < LOCKS_MAX)
        return lock_count++;
    for (size_t i = 0; i < LOCKS_MAX; i++) {
        const size_t slot = evict_cursor++ % LOCKS_MAX;
        if (locks[slot].crash_count == 0)
            return slot;
    }
    return LOCKS_MAX;
}

static void locks_add(struct esi_left_lock *left)
{
    pthread_mutex_lock(&table_lock);
    size_t slot = locks_find(left->address);
    if (slot < LOCKS_MAX) {
        left->crash_count = locks[slot].crash_count;
        left->needs_restart = locks[slot].needs_restart;
    } else {
        slot = locks_choose_slot();
    }
    if (slot < LOCKS_MAX) {
        locks[slot] = *left;
        addresses[slot] = left->address;
    }
    esi_assert(lock_count <= LOCKS_MAX);
    pthread_mutex_unlock(&table_lock);
}

static bool sites_find(const void *return_address, struct site *out)
{
    bool is_found = false;
    pthread_mutex_lock(&table_lock);
    for (size_t i = 0; i < site_count && !is_found; i++) {
        is_found = sites[i].return_address == return_address;
        if (is_found)
            *out = sites[i];
    }
    pthread_mutex_unlock(&table_lock);
    return is_found;
}

/* Returns the part of "put+0x1c in kv (src/kv.c:41)" that all inlined copies of the call have in common. */
static const char *site_line(const struct site *site)
{
    const char *line = strrchr(site->text, '(');
    return line ? line : site->text;
}

/* Returns whether the line of `site` is to be reported. When the table is full, the limit of all reports
 * decides. */
static bool sites_add(const struct site *site)
{
    bool is_new = true;
    pthread_mutex_lock(&table_lock);
    for (size_t i = 0; i < site_count; i++)
        is_new &= strcmp(site_line(&sites[i]), site_line(site)) != 0;
    const bool is_full = site_count == SITES_MAX;
    if (!is_full)
        sites[site_count++] = *site;
    pthread_mutex_unlock(&table_lock);
    return is_new && (!is_full || esi_report_text_is_admitted());
}

void esi_left_locks_start(bool checks_waiters)
{
    pthread_mutex_lock(&table_lock);
    are_waiters_checked = checks_waiters;
    lock_count = 0;
    site_count = 0;
    needs_restart = false;
    pthread_mutex_unlock(&table_lock);
}

/* ---- the exit of a holder ---- */

static const char *lock_consequence(enum esi_lock_kind kind)
{
    if (lock_can_die(kind) && are_waiters_checked)
        return "a process that needs the lock now crashes, and the node must then be restarted";
    if (kind == ESI_LOCK_ROBUST && !esi_node_has_one_thread())
        return "the mutex is robust, so its next owner gets EOWNERDEAD";
    return "a process that needs the lock now waits forever, unless it inherits a recursive one";
}

static const char *left_lock_hint(const struct esi_left_lock *left)
{
    _Static_assert(ESI_LIMIT_KILL_WAIT_S == 30 && ESI_MEMORY_LIMIT_FACTOR == 4,
                   "the hints have these numbers");
    if (left->limit == ESI_NO_LIMIT)
        return "unlock on every path, including before a call that exits; or use es_mutex, which an exit "
               "releases";
    if (left->kind == ESI_LOCK_ROBUST)
        return "a limit does not wait for the unlock of a robust mutex";
    if (left->limit == ESI_TIME_LIMIT)
        return "the kill waits 30 s for the unlock. If the work needs longer, raise the time limit or "
               ".grace_ms; or use es_mutex, which an exit releases";
    return "the kill waits for the unlock, for 30 s and up to four times the limit. If the work needs more, "
           "raise .memory_limit_bytes; or use es_mutex, which an exit releases";
}

static void left_lock_report(const struct esi_left_lock *left)
{
    struct esi_report_text *report = esi_report_text_begin(ESI_LOG_WARNING, "E0125", left->holder);
    if (!report)
        return;
    esi_text_str(&report->heading, left->holder_text);
    esi_report_append_fate(&report->heading, left);
    esi_text_str(&report->heading, " with a lock held");
    esi_report_text_say(report, "locked at", left->site_text);
    esi_report_text_say(report, "effect", lock_consequence(left->kind));
    esi_report_text_say(report, "hint", left_lock_hint(left));
    esi_report_text_publish(report);
}

/* Makes the processes that already wait for the lock check it again: libc/contended_locks.h. */
static void waiters_interrupt(const struct esi_left_lock *left)
{
    pthread_rwlock_rdlock(&esi_workers_lock);
    for (int i = 0; i < esi_worker_slots(); i++) {
        struct esi_worker *w = esi_node.workers[i];
        if (w)
            __atomic_store_n(&w->fault->held.wait_end.tv_sec, 0, __ATOMIC_SEQ_CST);
    }
    pthread_rwlock_unlock(&esi_workers_lock);
    lock_wake_waiters(left);
}

/* Returns a kind that shows its holder in the same way, or not at all, and cannot die. */
static enum esi_lock_kind kind_without_death(enum esi_lock_kind kind)
{
    if (kind == ESI_LOCK_MUTEX)
        return ESI_LOCK_OTHER_MUTEX;
    return kind == ESI_LOCK_WRITE ? ESI_LOCK_ANONYMOUS : kind;
}

static void lock_leave(struct esi_process *self, const struct esi_held_lock *held, bool continues)
{
    struct esi_left_lock left = {.address = held->address,
                                 .kind = continues ? kind_without_death(held->kind) : held->kind,
                                 .tid = self->last_worker->tid,
                                 .holder = held->holder,
                                 .holder_continues = continues};
    if (esi_process_is_killed_by_limit(self))
        left.limit = self->extra->over_limit_bytes ? ESI_MEMORY_LIMIT : ESI_TIME_LIMIT;
    struct site site = {.return_address = held->site};
    struct esi_text text;
    bool must_report = false;
    if (!sites_find(held->site, &site)) {
        esi_text_init(&text, site.text, sizeof site.text);
        esi_report_append_place(&text, (uintptr_t)held->site - 1);
        must_report = !continues && sites_add(&site);
    }
    memcpy(left.site_text, site.text, sizeof site.text);
    esi_text_init(&text, left.holder_text, sizeof left.holder_text);
    esi_report_append_process(&text, self);
    locks_add(&left);
    if (lock_can_die(left.kind))
        waiters_interrupt(&left);
    if (must_report && !esi_report_text_is_off())
        left_lock_report(&left);
}

/* glibc aborts the waiters for a mutex with priority inheritance when its thread exits. A stream is
 * recursive, and libc locks it without a call that is redirected: no process at all could use it. */
static bool lock_retires_thread(enum esi_lock_kind kind)
{
    return lock_can_die(kind) || kind == ESI_LOCK_ROBUST;
}

void esi_left_locks_keep_thread(struct esi_process *self)
{
    if (!esi_node_has_one_thread() && esi_held_locks_have(&self->last_worker->fault->held, self->id))
        esi_affinity_acquire(self, ESI_AFFINITY_EXITING);
}

/* It also drops the entries of processes that were evicted, and have exited on another thread. */
void esi_left_locks_collect(struct esi_process *self)
{
    struct esi_worker *w = self->last_worker;
    struct esi_held_locks *held = &w->fault->held;
    for (size_t i = held->count; i > 0; i--) {
        const struct esi_held_lock lock = held->entries[i - 1];
        const bool is_own = lock.holder == self->id;
        if (is_own || esi_process_has_ended(lock.holder))
            esi_held_locks_remove(held, i - 1);
        if (!is_own || !lock_may_be_held_by(lock.address, lock.kind, w->tid))
            continue;
        lock_leave(self, &lock, false);
        if (lock_retires_thread(lock.kind))
            esi_retire_with(w, self);
    }
    held->is_incomplete |= atomic_load_explicit(&w->is_retiring, memory_order_relaxed);
}

void esi_left_locks_continue(struct esi_process *self)
{
    struct esi_held_locks *held = &self->last_worker->fault->held;
    for (size_t i = held->count; i > 0; i--) {
        const struct esi_held_lock lock = held->entries[i - 1];
        if (lock.holder != self->id)
            continue;
        esi_held_locks_remove(held, i - 1);
        lock_leave(self, &lock, true);
    }
}

/* ---- waiters ---- */

static bool worker_holds(const struct esi_worker *w, const void *address)
{
    const struct esi_held_locks *held = &w->fault->held;
    for (size_t i = 0; i < held->count; i++) {
        if (held->entries[i].address == address)
            return true;
    }
    return false;
}

/* The kernel reuses the numbers of threads. So the lock must show the thread both before and after the thread
 * is seen to be gone. */
static enum esi_lock_state lock_state(const struct esi_left_lock *left)
{
    const struct esi_worker *w = esi_worker_self();
    if (!lock_may_be_held_by(left->address, left->kind, left->tid))
        return ESI_LOCK_ALIVE;
    if (left->tid == w->tid)
        return worker_holds(w, left->address) ? ESI_LOCK_ALIVE : ESI_LOCK_DEAD;
    if (!thread_has_exited(left->tid))
        return ESI_LOCK_DYING;
    return lock_may_be_held_by(left->address, left->kind, left->tid) ? ESI_LOCK_DEAD : ESI_LOCK_ALIVE;
}

/* Only another version than the current one has the lock, and needs it. A state may have kept its address, though. */
static bool lock_is_of_other_version(const void *address)
{
    const struct esi_process *self = esi_worker_self()->current;
    if (!esi_left_locks_is_current_hook || esi_left_locks_is_current_hook(address))
        return false;
    return !esi_left_locks_is_current_hook((const void *)(uintptr_t)self->function);
}

enum esi_lock_state esi_left_lock_check(const void *address, enum esi_lock_kind kind,
                                        struct esi_left_lock *out)
{
    const size_t slot = locks_find(address);
    if (slot == LOCKS_MAX)
        return ESI_LOCK_ALIVE;
    const uint32_t before = esi_uninterrupted_lock(&table_lock);
    const int saved_errno = errno;
    struct esi_left_lock *left = &locks[slot];
    const bool is_same = left->address == address && left->kind == kind;
    const enum esi_lock_state state = is_same ? lock_state(left) : ESI_LOCK_ALIVE;
    if (state == ESI_LOCK_DEAD) {
        esi_assert(lock_can_die(kind));
        left->crash_count++;
        left->needs_restart |= !lock_is_of_other_version(address);
        needs_restart |= left->needs_restart;
        *out = *left;
        lock_wake_waiters(left);
    }
    errno = saved_errno;
    esi_uninterrupted_unlock(&table_lock, before);
    return state;
}

bool esi_exiting_process_holds(const pthread_mutex_t *mutex)
{
    const struct esi_worker *w = esi_worker_self();
    const struct esi_process *self = w->current;
    if (!esi_process_is_doomed(self) && !esi_process_has_error(self))
        return false;
    const struct esi_held_locks *held = &w->fault->held;
    for (size_t i = 0; i < held->count; i++) {
        if (held->entries[i].address == mutex && held->entries[i].holder == self->id)
            return lock_may_be_held_by(mutex, ESI_LOCK_MUTEX, w->tid);
    }
    return false;
}

void esi_left_locks_excuse(uintptr_t start, uintptr_t end)
{
    bool has_other = false;
    const uint32_t before = esi_uninterrupted_lock(&table_lock);
    for (struct esi_left_lock *left = locks; left < locks + lock_count; left++) {
        if ((uintptr_t)left->address - start < end - start)
            left->needs_restart = false;
        has_other |= left->needs_restart;
    }
    needs_restart = has_other;
    esi_uninterrupted_unlock(&table_lock, before);
}

bool esi_left_locks_exist(void)
{
    return lock_count > 0;
}

static bool lock_contains(const struct esi_left_lock *left, uintptr_t word)
{
    return word - (uintptr_t)left->address < FUTEX_WORDS * sizeof(int);
}

bool esi_left_lock_find(uintptr_t word, struct esi_left_lock *out)
{
    bool is_found = false;
    pthread_mutex_lock(&table_lock);
    for (const struct esi_left_lock *left = locks; left < locks + lock_count && !is_found; left++) {
        is_found = lock_contains(left, word) && lock_may_be_held_by(left->address, left->kind, left->tid);
        if (is_found)
            *out = *left;
    }
    pthread_mutex_unlock(&table_lock);
    return is_found;
}

bool esi_dead_lock_next(size_t *cursor, struct esi_left_lock *out)
{
    bool is_found = false;
    pthread_mutex_lock(&table_lock);
    for (; *cursor < lock_count && !is_found; ++*cursor) {
        is_found = locks[*cursor].needs_restart;
        if (is_found)
            *out = locks[*cursor];
    }
    pthread_mutex_unlock(&table_lock);
    return is_found;
}

bool es_node_needs_restart(void)
{
    return needs_restart;
}
