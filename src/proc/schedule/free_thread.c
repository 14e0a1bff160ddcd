/* proc/schedule/free_thread.c - gives a process to a spare worker, which runs it for one turn. */
#include "proc/schedule/free_thread.h"

#include "proc/node/node.h"
#include "proc/schedule/binding.h"
#include "proc/schedule/callers.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

/* The processes that wait for the watchdog. Guarded by the node's lock; the flag is read without it. */
static struct esi_list waiting = {&waiting, &waiting};
static _Atomic(bool) has_waiting;

static bool process_may_move(const struct esi_worker *w, const struct esi_process *self)
{
    if (self->pin_count || self->is_doomed || w->use.lock_count || esi_callers_find(self))
        return false;
    return !(w->use.address || w->use.has_used_errno) || !esi_binding_finds_address(w, self);
}

bool esi_free_thread_take(struct esi_process *self)
{
    struct esi_worker *w = esi_worker_now();
    if (esi_worker_has_bound(w) && process_may_move(w, self)) {
        w->use.address = 0;
        esi_switch_out(self, ESI_REQUEST_FREE_THREAD);
    }
    return !esi_worker_has_bound(esi_worker_now());
}

/* Takes the free spare that ran last off the list; NULL: there is none. Under the node's lock. */
static struct esi_worker *spare_take_free(void)
{
    for (struct esi_list *node = esi_node.spares.prev; node != &esi_node.spares; node = node->prev) {
        struct esi_worker *spare = ESI_CONTAINER_OF(node, struct esi_worker, in_spares);
        if (spare->is_retiring || spare->pin_holders || spare->pinned_count || esi_worker_has_bound(spare))
            continue;
        esi_list_remove(node);
        atomic_fetch_sub_explicit(&esi_node.spare_count, 1, memory_order_relaxed);
        return spare;
    }
    return NULL;
}

bool esi_free_thread_find(struct esi_process *p)
{
    pthread_mutex_lock(&esi_node.lock);
    struct esi_worker *spare = spare_take_free();
    if (spare) {
        spare->given = p;
    } else {
        esi_list_push_back(&waiting, &p->in_queue);
        has_waiting = true;
    }
    pthread_mutex_unlock(&esi_node.lock);
    if (spare)
        esi_park_wake(&spare->park);
    return spare != NULL;
}

/* Under the node's lock, which a new thread takes before it runs. */
static void free_thread_start_for(struct esi_process *p)
{
    struct esi_worker *spare = spare_take_free();
    es_err error = ES_OK;
    if (!spare)
        error = esi_spares_are_at_limit() ? ES_ELIMIT : esi_worker_open(NULL, &spare);
    if (error != ES_OK) {
        esi_make_runnable(p, false);
        return;
    }
    spare->given = p;
    esi_park_wake(&spare->park);
}

void esi_free_threads_start(void)
{
    if (!has_waiting)
        return;
    pthread_mutex_lock(&esi_node.lock);
    while (!esi_list_is_empty(&waiting))
        free_thread_start_for(ESI_CONTAINER_OF(esi_list_pop_front(&waiting), struct esi_process, in_queue));
    has_waiting = false;
    pthread_mutex_unlock(&esi_node.lock);
}
