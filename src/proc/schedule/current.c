/* proc/schedule/current.c - reads the worker of the calling thread for other modules.
 *
 * relaxed throughout: this thread has written the fields itself, or they are hints. */
#include "proc/schedule/current.h"

#include "proc/schedule/enter.h"

bool esi_is_worker_thread(void)
{
    return esi_worker_now() != NULL;
}

struct esi_process *esi_current_process(void)
{
    const struct esi_worker *w = esi_worker_now();
    return w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
}

uint64_t esi_current_id(void)
{
    const struct esi_process *self = esi_current_process();
    return self ? self->id : 0;
}

bool esi_current_is_in_runtime(void)
{
    const struct esi_worker *w = esi_worker_now();
    return w && atomic_load_explicit(&w->in_runtime, memory_order_relaxed);
}

int esi_current_scheduler(void)
{
    const struct esi_worker *w = esi_worker_now();
    const struct esi_scheduler *scheduler = w ? atomic_load_explicit(&w->holds, memory_order_relaxed) : NULL;
    return scheduler ? scheduler->index : ESI_NO_SCHEDULER;
}
