/* waiter.c - how a process waits for a partner.
 *
 *   OPEN ----> CLAIMED ----> DONE       a partner, under the lock of the channel where it found the clause
 *     |--------------------> DONE       the same for a usual clause, which needs no claim (fast_path.h)
 *     '------> OVER                     the waiting process: its time has passed, or it ends */
#include "chan/waiter.h"

#include <string.h>
#include "base/alloc.h"
#include "chan/exchange.h"
#include "platform/clock.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wait.h"

/* ---- the clauses ---- */

es_err esi_chooser_reserve(struct esi_chooser *chooser, int clauses, size_t bytes)
{
    chooser->count = 0;
    if (clauses > chooser->room) {
        struct esi_clause *more = esi_alloc((size_t)clauses * sizeof *more);
        if (!more)
            return ES_ENOMEM;
        if (chooser->clauses != &chooser->one)
            esi_free(chooser->clauses);
        chooser->clauses = more;
        chooser->room = clauses;
    }
    if (bytes > chooser->value_room) {
        uint8_t *more = esi_alloc(bytes);
        if (!more)
            return ES_ENOMEM;
        if (chooser->values != (uint8_t *)chooser->small)
            esi_free(chooser->values);
        chooser->values = more;
        chooser->value_room = bytes;
    }
    return ES_OK;
}

void esi_chooser_add(struct esi_chooser *chooser, struct esi_chan *chan, int end, int index,
                     const void *value)
{
    int number = chooser->count++;
    struct esi_clause *clause = &chooser->clauses[number];
    uint8_t *place = chooser->values;
    if (number > 0)
        place = clause[-1].value + (clause[-1].size + 15) / 16 * 16;
    *clause = (struct esi_clause){.chooser = chooser,
                                  .chan = chan,
                                  .value = place,
                                  .size = chan->size,
                                  .index = index,
                                  .end = end,
                                  .is_waiting = true};
    chooser->cargo = (struct esi_cargo){0}; /* of what a partner will send: it says that itself */
    if (value) {
        memcpy(place, value, chan->size);
        chooser->cargo = chan->cargo;
    }
    esi_list_push_back(&chan->waiting[end], &clause->in_waiting);
}

/* When it has had the lock of each channel, no partner looks at the memory of this process any more. */
static void remove_clauses(struct esi_chooser *chooser)
{
    for (int i = 0; i < chooser->count; i++) {
        struct esi_clause *clause = &chooser->clauses[i];
        struct esi_chan *chan = clause->chan;
        esi_spin_lock(&chan->lock);
        if (clause->is_waiting) {
            esi_list_remove(&clause->in_waiting);
            chan->first -= chan->is_barrier; /* it had arrived */
        }
        clause->is_waiting = false;
        esi_chan_unlock_or_free(chan);
    }
    chooser->count = 0;
}

/* True: no partner has come, and none will. */
static bool chooser_give_up(struct esi_chooser *chooser)
{
    uint32_t open = ESI_CHOICE_OPEN;
    return atomic_compare_exchange_strong_explicit(&chooser->state, &open, ESI_CHOICE_OVER,
                                                   memory_order_acquire, memory_order_acquire);
}

static bool has_message(struct esi_process *self)
{
    return self->mailbox.count > 0;
}

es_err esi_chooser_wait(struct esi_process *self, struct esi_chooser *chooser, uint64_t deadline_ns,
                        bool sees_messages)
{
    es_err error = ES_OK;
    /* acquire: pairs with the release in exchange.c. */
    while (atomic_load_explicit(&chooser->state, memory_order_acquire) != ESI_CHOICE_DONE) {
        bool is_late = deadline_ns != ESI_NO_DEADLINE && esi_clock_now_ns() >= deadline_ns;
        if (is_late || (sees_messages && has_message(self))) {
            if (chooser_give_up(chooser)) {
                error = is_late ? ES_ETIMEOUT : ES_EEXIST;
                break;
            }
            remove_clauses(chooser); /* waits for the lock of the partner, which copies the value now */
            continue;
        }
        esi_wait_here(self, deadline_ns);
    }
    /* The partner has removed the clause that it chose. A descriptor has none. */
    if (chooser->count > 1 || (chooser->count == 1 && chooser->clauses->is_waiting))
        remove_clauses(chooser);
    chooser->count = 0;
    return error;
}

bool esi_chooser_abandon(struct esi_chooser *chooser)
{
    /* The partner of a usual clause makes no claim (fast_path.h), so the lock of the channel decides. */
    if (chooser->count == 1 && chooser->clauses->is_usual)
        remove_clauses(chooser);
    bool has_no_partner = chooser_give_up(chooser);
    remove_clauses(chooser);
    return has_no_partner;
}

void esi_chooser_free_boxed(struct esi_chooser *chooser)
{
    for (int i = 0; i < chooser->boxed_count; i++)
        if (chooser->boxed[i].box)
            esi_message_free(esi_message_of(chooser->boxed[i].box));
    esi_free(chooser->boxed);
    chooser->boxed = NULL;
    chooser->boxed_count = 0;
}
