/* barrier_members.c - see barrier_members.h. */
#include "chan/barrier_members.h"

#include "chan/waiter.h"
#include "chan/exchange.h"

void esi_members_check(struct esi_chan *barrier)
{
    if (barrier->first == 0 || barrier->first < barrier->capacity - barrier->count)
        return;
    barrier->first = 0;
    esi_exchange_release(barrier, ESI_CHAN_IN, ES_OK);
    /* Processes that end at this moment: they had arrived, too. */
    for (struct esi_list *it; (it = esi_list_pop_front(&barrier->waiting[ESI_CHAN_IN]));)
        ESI_CONTAINER_OF(it, struct esi_clause, in_waiting)->is_waiting = false;
}

void esi_members_leave(struct esi_chan *barrier)
{
    barrier->capacity--;
    /* Nobody can enrol in a barrier without members: it is over. */
    barrier->is_closed[ESI_CHAN_IN] = barrier->is_closed[ESI_CHAN_OUT] = barrier->capacity == 0;
    esi_members_check(barrier);
}
