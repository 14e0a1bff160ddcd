/* proc/schedule/address_wait.c - keeps the waiters in a hash table of lists.
 *
 * I1  A waiter is listed until it is woken, so it takes at most one wake-up. */
#include "proc/schedule/address_wait.h"

#include <sys/param.h>
#include "base/assert.h"
#include "platform/clock.h"
#include "proc/libc/check.h"
#include "proc/node/outside.h"
#include "proc/process/own.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/library_wait.h"
#include "proc/schedule/schedule.h"

enum { BUCKETS = 127 };

struct esi_address_wait {
    struct esi_list in_bucket;
    const void *address;
    struct esi_process *process;
    _Atomic(bool) is_woken;
};

/* Guards the lists. The locks of the run queues are taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static struct bucket {
    struct esi_list waits; /* valid while there are some */
    _Atomic(uint32_t) count;
    _Atomic(bool) is_pending; /* the watchdog is to wake all of them */
} buckets[BUCKETS];
static _Atomic(bool) has_pending;

ESI_CHECK_INLINE struct bucket *bucket_of(const void *address)
{
    return &buckets[(uintptr_t)address % BUCKETS];
}

/* Under `lock`. */
static void wait_unlist(struct esi_address_wait *wait)
{
    esi_assert(!wait->is_woken); /* I1 */
    esi_list_remove(&wait->in_bucket);
    bucket_of(wait->address)->count--;
}

/* `address` NULL: any. */
static void bucket_wake(struct bucket *bucket, const void *address, bool wakes_all)
{
    pthread_mutex_lock(&lock);
    if (bucket->count == 0)
        esi_list_init(&bucket->waits);
    ESI_LIST_EACH_SAFE(it, &bucket->waits)
    {
        struct esi_address_wait *wait = ESI_CONTAINER_OF(it, struct esi_address_wait, in_bucket);
        if (address && wait->address != address)
            continue;
        wait_unlist(wait);
        wait->is_woken = true;
        esi_wake(wait->process);
        if (!wakes_all)
            break;
    }
    pthread_mutex_unlock(&lock);
}

/* ---- waiting ---- */

/* Returns whether the waiter was woken. */
static bool wait_free(struct esi_address_wait *wait)
{
    pthread_mutex_lock(&lock);
    const bool is_woken = wait->is_woken;
    if (!is_woken)
        wait_unlist(wait);
    pthread_mutex_unlock(&lock);
    esi_block_free(wait, sizeof *wait);
    return is_woken;
}

static void wait_abandon(struct esi_address_wait *wait)
{
    const void *address = wait->address;
    const bool is_woken = wait_free(wait);
    if (is_woken)
        bucket_wake(bucket_of(address), address, false);
}

/* The process has exited in the wait. */
static void wait_destroy(void *wait)
{
    esi_enter();
    wait_abandon(wait);
    esi_leave();
}

static struct esi_address_wait *wait_new(struct esi_process *self, const void *address)
{
    struct esi_address_wait *wait = esi_block_alloc(sizeof *wait);
    if (!wait)
        return NULL;
    *wait = (struct esi_address_wait){.address = address, .process = self};
    struct bucket *bucket = bucket_of(address);
    pthread_mutex_lock(&lock);
    if (bucket->count == 0)
        esi_list_init(&bucket->waits);
    esi_list_push_back(&bucket->waits, &wait->in_bucket);
    bucket->count++;
    pthread_mutex_unlock(&lock);
    const es_err error = esi_own(self, wait, wait_destroy);
    if (error == ES_OK)
        return wait;
    wait_abandon(wait);
    return NULL;
}

struct esi_address_wait *esi_address_wait_begin(const void *address)
{
    struct esi_process *self = esi_enter_in_place();
    if (!self)
        return NULL;
    struct esi_address_wait *wait = wait_new(self, address);
    esi_leave();
    return wait;
}

/* In the runtime. */
static bool wait_sleep(struct esi_process *self, struct esi_address_wait *wait, uint64_t until_ns)
{
    esi_libc_wait_set(self, ESI_LIBC_WAIT_EXITS);
    while (!wait->is_woken && esi_clock_now_ns() < until_ns)
        esi_wait(self, until_ns);
    esi_libc_wait_set(self, ESI_LIBC_WAIT_NONE);
    esi_disown(self, wait, wait_destroy);
    return wait_free(wait);
}

bool esi_address_wait_sleep(struct esi_address_wait *wait, uint64_t until_ns)
{
    esi_worker_note_errno_use(esi_worker_now());
    const bool is_woken = wait_sleep(esi_enter(), wait, until_ns);
    esi_leave();
    return is_woken;
}

/* What has let one waiter pass may suffice for the next, so that one is woken. */
bool esi_address_wait_until(const void *address, bool (*is_ready)(void *), void *argument)
{
    struct esi_process *self = esi_worker_now()->current;
    uint64_t pause_ns = 0;
    while (!is_ready(argument)) {
        struct esi_address_wait *wait = wait_new(self, address);
        if (!wait)
            return false;
        pause_ns = MIN(4 * pause_ns + ESI_NS_PER_MS, ESI_NS_PER_S);
        wait_sleep(self, wait, esi_clock_now_ns() + pause_ns);
    }
    if (pause_ns)
        bucket_wake(bucket_of(address), address, false);
    return true;
}

void esi_address_wait_cancel(struct esi_address_wait *wait)
{
    struct esi_process *self = esi_enter_in_place();
    if (!self) /* it is stranded, and its end frees the record */
        return;
    esi_disown(self, wait, wait_destroy);
    wait_abandon(wait);
    esi_leave();
}

/* ---- waking ---- */

ESI_CHECK_CODE bool esi_address_wake(const void *address, bool wakes_all, bool may_lock)
{
    struct bucket *bucket = bucket_of(address);
    if (bucket->count == 0)
        return true;
    if (may_lock && esi_enter_in_place()) {
        bucket_wake(bucket, address, wakes_all);
        esi_leave();
        return true;
    }
    if (may_lock && !esi_worker_now() && esi_outside_enter()) {
        bucket_wake(bucket, address, wakes_all);
        esi_outside_leave();
        return true;
    }
    bucket->is_pending = true;
    has_pending = true;
    return false;
}

void esi_address_wake_pending(void)
{
    if (!has_pending)
        return;
    has_pending = false;
    for (struct bucket *bucket = buckets; bucket < buckets + BUCKETS; bucket++) {
        if (atomic_exchange(&bucket->is_pending, false))
            bucket_wake(bucket, NULL, true);
    }
}
