/* proc/libc/results.c - gives each process memory for the results that libc keeps in static variables.
 *
 * The caller may be code that does not expect its thread to change, so nothing here calls esi_enter(). Its
 * thread may therefore have lost its scheduler, and must not use the scheduler's cache of blocks. */
#include "proc/libc/results.h"

#include <errno.h>
#include <stdlib.h>
#include "base/uninterrupted.h"
#include "platform/sanitize.h"
#include "proc/fault/module_kind.h"
#include "proc/schedule/worker.h"

/* Guards the two chains. A worker's `handover` may be held when it is taken. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_results *first_free, *newest;

/* NULL: no memory. */
static struct esi_results *results_take(void)
{
    pthread_mutex_lock(&lock);
    struct esi_results *results = first_free;
    if (results)
        first_free = results->next_free;
    pthread_mutex_unlock(&lock);
    if (results)
        return results;

    results = calloc(1, sizeof *results);
    if (!results)
        return NULL;
    pthread_mutex_lock(&lock);
    results->older = newest;
    newest = results;
    pthread_mutex_unlock(&lock);
    return results;
}

void esi_results_give(struct esi_results *results)
{
    results->token_position = NULL;
    pthread_mutex_lock(&lock);
    results->next_free = first_free;
    first_free = results;
    pthread_mutex_unlock(&lock);
}

/* Does the process count as ended, or is this the child of a fork(), where any lock may be held for ever?
 * relaxed: the child has one thread, and otherwise the answer counts only under `handover`. */
static bool worker_is_stranded(struct esi_worker *worker)
{
    return atomic_load_explicit(&worker->lost, memory_order_relaxed) == ESI_LOST_STRANDED;
}

/* `handover` is held, so the watchdog does nothing on behalf of `self`. */
static struct esi_results *results_attach(struct esi_process *self)
{
    if (!self->extra) {
        struct esi_process_extra *block = esi_pool_alloc_foreign(&esi_node.pool, sizeof *block);
        if (!block)
            return NULL;
        esi_process_extra_init(self, block);
    }
    self->extra->results = results_take();
    return self->extra->results;
}

static struct esi_results *results_get_first(struct esi_worker *worker, struct esi_process *self)
{
    /* relaxed: this thread has written the word. The runtime may hold the locks that are taken below. */
    if (atomic_load_explicit(&worker->in_runtime, memory_order_relaxed) || worker_is_stranded(worker))
        return NULL;
    const int saved_errno = errno;
    const uint32_t before = esi_uninterrupted_lock(&worker->handover);
    struct esi_results *results = worker_is_stranded(worker) ? NULL : results_attach(self);
    esi_uninterrupted_unlock(&worker->handover, before);
    errno = saved_errno;
    return results;
}

struct esi_results *esi_results_get(void)
{
    struct esi_worker *worker = esi_worker_here();
    /* relaxed: this thread has written the word. */
    struct esi_process *self = worker ? atomic_load_explicit(&worker->current, memory_order_relaxed) : NULL;
    if (!self)
        return NULL;
    if (self->extra && self->extra->results)
        return self->extra->results;
    return results_get_first(worker, self);
}

struct esi_results *esi_results_in_place_of(esi_function *original)
{
    /* Only a worker may read the table of modules: the node frees it when its workers have ended. */
    if (!esi_worker_here())
        return NULL;
    /* A sanitizer's library counts as libc, but clang links ThreadSanitizer into the executable. */
    const bool is_of_libc = ESI_TSAN || esi_module_kind_of((uintptr_t)original) == ESI_MODULE_LIBC;
    return is_of_libc ? esi_results_get() : NULL;
}
