/* proc/schedule/worker_slots.c - finds a slot and memory for a new worker thread, and tracks the active ones. */
#include "proc/schedule/worker_slots.h"

#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/param.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "proc/fault/fault.h"
#include "proc/schedule/scheduler.h"

#define WORKER_OF(node) ESI_CONTAINER_OF((node), struct esi_worker, in_spares)

enum { WORD_BITS = 64 };

pthread_rwlock_t esi_workers_lock = PTHREAD_RWLOCK_INITIALIZER;

/* The retired workers whose threads are not joined yet, and the others. Guarded by the node's lock. */
static struct esi_list exiting = {&exiting, &exiting}, unused = {&unused, &unused};
static _Atomic(bool) has_exiting; /* relaxed: a hint */

/* A bit for each slot. With thousands of idle threads the watchdog must not visit them all. */
static _Atomic(uint64_t) active[ESI_WORKERS_MAX / WORD_BITS + 1];

/* ---- active workers ---- */

/* release: pairs with the acquire below, whose caller then finds the worker in its slot. */
void esi_worker_set_active(const struct esi_worker *w, bool is_active)
{
    const uint64_t bit = UINT64_C(1) << w->index % WORD_BITS;
    if (is_active)
        atomic_fetch_or_explicit(&active[w->index / WORD_BITS], bit, memory_order_release);
    else
        atomic_fetch_and_explicit(&active[w->index / WORD_BITS], ~bit, memory_order_release);
}

struct esi_worker *esi_worker_next_active(int index)
{
    for (const int slots = esi_worker_slots(); index < slots; index += WORD_BITS - index % WORD_BITS) {
        const uint64_t word = atomic_load_explicit(&active[index / WORD_BITS], memory_order_acquire);
        const uint64_t rest = word >> index % WORD_BITS;
        if (rest)
            return atomic_load_explicit(&esi_node.workers[index + __builtin_ctzll(rest)],
                                        memory_order_acquire);
    }
    return NULL;
}

/* ---- retired workers ---- */

void esi_worker_slots_start(void)
{
    esi_list_init(&exiting);
    esi_list_init(&unused);
}

void esi_worker_retire(struct esi_worker *w)
{
    esi_assert(!esi_worker_has_residents(w)); /* I3 of affinity.h */
    esi_assert(!esi_worker_is_dedicated(w));
    w->is_retired = true;
    esi_list_push_back(&exiting, &w->in_spares);
    atomic_store_explicit(&has_exiting, true, memory_order_relaxed);
    atomic_fetch_sub_explicit(&esi_node.worker_count, 1, memory_order_relaxed);
}

/* It never waits: a library's destructor of thread-specific data may wait for the lock that made the thread retire.
 * Under the node's lock. */
static void exiting_join(void)
{
    ESI_LIST_EACH_SAFE(node, &exiting)
    {
        struct esi_worker *w = WORKER_OF(node);
        if (!esi_thread_try_join(&w->thread))
            continue;
        w->has_thread = false;
        esi_list_remove(node);
        esi_list_push_back(&unused, node);
    }
    atomic_store_explicit(&has_exiting, !esi_list_is_empty(&exiting), memory_order_relaxed);
}

void esi_workers_join_retired(void)
{
    if (!atomic_load_explicit(&has_exiting, memory_order_relaxed))
        return;
    pthread_mutex_lock(&esi_node.lock);
    exiting_join();
    pthread_mutex_unlock(&esi_node.lock);
}

/* relaxed: the caller asks again. */
bool esi_workers_have_blocked_process(void)
{
    bool has = false;
    pthread_rwlock_rdlock(&esi_workers_lock);
    for (struct esi_worker *w = esi_worker_next_active(0); w && !has;
         w = esi_worker_next_active(w->index + 1)) {
        const bool runs_process = atomic_load_explicit(&w->current, memory_order_relaxed) != NULL;
        has = runs_process && atomic_load_explicit(&w->lost, memory_order_relaxed) == ESI_LOST_SCHEDULER;
    }
    pthread_rwlock_unlock(&esi_workers_lock);
    return has;
}

/* ---- new workers ---- */

int esi_worker_slots_allowed(void)
{
    return ESI_SCHEDULERS_MAX + MAX(esi_node_options.spare_thread_limit, ESI_SPARE_THREADS_DEFAULT) +
           esi_node_options.dedicated_thread_limit;
}

/* Returns -1 if there is none. */
static int slot_find_free(void)
{
    const int slots = esi_worker_slots();
    for (int i = 0; i < slots; i++) {
        if (!esi_node.workers[i])
            return i;
    }
    return slots < esi_worker_slots_allowed() ? slots : -1;
}

bool esi_worker_slots_are_full(void)
{
    return esi_list_is_empty(&unused) && slot_find_free() < 0;
}

static struct esi_worker *worker_new(void)
{
    const int index = slot_find_free();
    struct esi_worker *w = index < 0 ? NULL : esi_alloc_zeroed(1, sizeof *w);
    struct esi_fault *fault = w ? esi_alloc_zeroed(1, sizeof *fault) : NULL;
    if (!fault) {
        esi_free(w);
        return NULL;
    }
    if (index == esi_worker_slots())
        esi_node_options.spare_slots++;
    w->index = index;
    w->fault = fault;
    esi_park_init(&w->park);
    pthread_spin_init(&w->pinned_lock, PTHREAD_PROCESS_PRIVATE);
    esi_list_init(&w->pinned);
    return w;
}

/* The fields that other threads can reach through an old pointer keep their values. */
static struct esi_worker *worker_reuse(void)
{
    exiting_join();
    if (esi_list_is_empty(&unused) || pthread_rwlock_trywrlock(&esi_workers_lock) != 0)
        return NULL;
    struct esi_worker *w = WORKER_OF(esi_list_pop_front(&unused));
    memset(w, 0, offsetof(struct esi_worker, index));
    memset(w->fault, 0, sizeof *w->fault);
    w->tid = 0;
    w->is_retired = false;
    w->is_retiring = false;
    pthread_rwlock_unlock(&esi_workers_lock);
    return w;
}

/* Returns a worker whose thread can be started, or NULL. */
static struct esi_worker *worker_prepare(struct esi_scheduler *scheduler)
{
    struct esi_worker *w = worker_reuse();
    if (!w)
        w = worker_new();
    if (!w)
        return NULL;
    atomic_store_explicit(&w->in_runtime, 1, memory_order_relaxed);
    pthread_mutex_init(&w->handover, NULL);
    esi_list_init(&w->in_spares);
    esi_worker_hold(w, scheduler);
    if (scheduler)
        atomic_store_explicit(&scheduler->holder, w, memory_order_release);
    atomic_store_explicit(&esi_node.workers[w->index], w, memory_order_release);
    return w;
}

static void worker_count(struct esi_worker *w)
{
    atomic_fetch_add_explicit(&esi_node.worker_count, 1, memory_order_relaxed);
    esi_worker_set_active(w, true);
}

es_err esi_worker_open(struct esi_scheduler *scheduler, struct esi_worker **out)
{
    struct esi_worker *w = worker_prepare(scheduler);
    if (!w)
        return slot_find_free() < 0 ? ES_ELIMIT : ES_ENOMEM;
    sigset_t unblocked;
    sigemptyset(&unblocked);
    sigaddset(&unblocked, esi_fault_kill_signal());
    const es_err error = esi_thread_open_distinct(esi_life.worker, w, "engset", &unblocked, &w->thread);
    w->has_thread = error == ES_OK;
    if (error != ES_OK) {
        esi_worker_hold(w, NULL);
        w->is_retired = true;
        esi_list_push_back(&unused, &w->in_spares);
        return error;
    }
    worker_count(w);
    *out = w;
    return ES_OK;
}

es_err esi_worker_open_driven(struct esi_scheduler *scheduler, struct esi_worker **out)
{
    struct esi_worker *w = worker_prepare(scheduler);
    if (!w)
        return slot_find_free() < 0 ? ES_ELIMIT : ES_ENOMEM;
    worker_count(w);
    *out = w;
    return ES_OK;
}
