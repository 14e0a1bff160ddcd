/* waiter.c - how a process waits for a partner.
 *
 *   OPEN ----> CLAIMED ----> DONE       a partner, under the lock of the channel where it found the clause
 *     |--------------------> DONE       the same for a fast-path clause, which needs no claim (fast_path.h)
 *     '------> OVER                     the waiting process: its time has passed, or it ends */
#include "chan/waiter.h"

#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "chan/exchange.h"
#include "platform/clock.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wait.h"

/* ---- the clauses ---- */

es_err esi_chan_waiter_reserve(struct esi_chan_waiter *waiter, int clauses, size_t bytes)
{
    waiter->count = 0;
    if (clauses > waiter->capacity) {
        struct esi_clause *more = esi_alloc((size_t)clauses * sizeof *more);
        if (!more)
            return ES_ENOMEM;
        if (waiter->clauses != &waiter->one)
            esi_free(waiter->clauses);
        waiter->clauses = more;
        waiter->capacity = clauses;
    }
    if (bytes > waiter->value_capacity) {
        uint8_t *more = esi_alloc(bytes);
        if (!more)
            return ES_ENOMEM;
        if (waiter->values != (uint8_t *)waiter->small)
            esi_free(waiter->values);
        waiter->values = more;
        waiter->value_capacity = bytes;
    }
    return ES_OK;
}

void esi_chan_waiter_add(struct esi_chan_waiter *waiter, struct esi_chan *chan, int end, int index,
                         const void *value)
{
    esi_check(waiter->count < waiter->capacity);
    int number = waiter->count++;
    struct esi_clause *clause = &waiter->clauses[number];
    uint8_t *slot = waiter->values;
    if (number > 0)
        slot = clause[-1].value + (clause[-1].size + 15) / 16 * 16;
    esi_check((size_t)(slot - waiter->values) + chan->size <= waiter->value_capacity);
    *clause = (struct esi_clause){.waiter = waiter,
                                  .chan = chan,
                                  .value = slot,
                                  .size = chan->size,
                                  .index = index,
                                  .end = end,
                                  .is_waiting = true};
    waiter->payload = (struct esi_payload){0}; /* a partner that sends sets it */
    if (value) {
        memcpy(slot, value, chan->size);
        waiter->payload = chan->payload;
    }
    esi_list_push_back(&chan->waiting[end], &clause->in_waiting);
}

/* Takes the lock of each channel in turn. Afterwards no partner accesses the memory of this process. */
static void remove_clauses(struct esi_chan_waiter *waiter)
{
    for (int i = 0; i < waiter->count; i++) {
        struct esi_clause *clause = &waiter->clauses[i];
        struct esi_chan *chan = clause->chan;
        esi_spin_lock(&chan->lock);
        if (clause->is_waiting) {
            esi_list_remove(&clause->in_waiting);
            chan->first -= chan->is_barrier; /* it had arrived */
        }
        clause->is_waiting = false;
        esi_chan_unlock_or_free(chan);
    }
    waiter->count = 0;
}

/* True: no partner has come, and none will. */
static bool waiter_give_up(struct esi_chan_waiter *waiter)
{
    return esi_chan_waiter_set_state(waiter, ESI_CHOICE_OVER);
}

static bool has_message(struct esi_process *self)
{
    return self->mailbox.count > 0;
}

es_err esi_chan_waiter_wait(struct esi_process *self, struct esi_chan_waiter *waiter, uint64_t deadline_ns,
                            bool sees_messages)
{
    es_err error = ES_OK;
    const uint64_t since = esi_since_now();
    /* acquire: pairs with the release in esi_chan_waiter_set_state(). */
    while (atomic_load_explicit(&waiter->state, memory_order_acquire) != ESI_CHOICE_DONE) {
        bool is_late = deadline_ns != ESI_NO_DEADLINE && esi_clock_now_ns() >= deadline_ns;
        if (is_late || (sees_messages && has_message(self))) {
            if (waiter_give_up(waiter)) {
                error = is_late ? ES_ETIMEOUT : ES_EEXIST;
                break;
            }
            remove_clauses(waiter); /* waits for the lock of the partner, which copies the value now */
            continue;
        }
        esi_wait_here(self, deadline_ns, since);
    }
    /* The partner has removed the clause that it chose. A descriptor has none. */
    if (waiter->count > 1 || (waiter->count == 1 && waiter->clauses->is_waiting))
        remove_clauses(waiter);
    waiter->count = 0;
    return error;
}

bool esi_chan_waiter_abandon(struct esi_chan_waiter *waiter)
{
    /* The partner of a fast-path clause makes no claim (fast_path.h), so the lock of the channel decides. */
    if (waiter->count == 1 && waiter->clauses->is_fast_path)
        remove_clauses(waiter);
    bool has_no_partner = waiter_give_up(waiter);
    remove_clauses(waiter);
    return has_no_partner;
}

void esi_chan_waiter_free_boxed(struct esi_chan_waiter *waiter)
{
    for (int i = 0; i < waiter->boxed_count; i++)
        if (waiter->boxed[i].box)
            esi_message_free(esi_message_of(waiter->boxed[i].box));
    esi_free(waiter->boxed);
    waiter->boxed = NULL;
    waiter->boxed_count = 0;
}
