/* barrier_count.c - counts the members of a barrier, and releases them when all have arrived. */
#include "chan/barrier_count.h"

#include "base/assert.h"
#include "chan/waiter.h"
#include "chan/exchange.h"

void esi_barrier_count_check(struct esi_chan *barrier)
{
    if (barrier->first == 0 || barrier->first < barrier->capacity - barrier->count)
        return;
    barrier->first = 0;
    esi_exchange_release(barrier, ESI_CHAN_IN, ES_OK);
    /* The remaining clauses are of processes that have arrived and end at this moment. */
    for (struct esi_list *it; (it = esi_list_pop_front(&barrier->waiting[ESI_CHAN_IN]));)
        ESI_CONTAINER_OF(it, struct esi_clause, in_waiting)->is_waiting = false;
}

void esi_barrier_count_leave(struct esi_chan *barrier)
{
    esi_assert(barrier->capacity > 0);
    barrier->capacity--;
    /* No process can enrol in a barrier without members: it is over. */
    barrier->is_closed[ESI_CHAN_IN] = barrier->is_closed[ESI_CHAN_OUT] = barrier->capacity == 0;
    esi_barrier_count_check(barrier);
}
