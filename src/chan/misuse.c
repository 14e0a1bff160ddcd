/* misuse.c - ends a process that uses a channel wrongly, and logs the cause and the way out. */
#include "chan/misuse.h"

#include "base/log.h"
#include "proc/call/call.h"
#include "proc/process/process.h"
#include "proc/process/signalled.h"
#include "proc/schedule/schedule.h"

void esi_misuse_not_owner(struct esi_process *self, int end)
{
    char name[96];
    esi_print_whom(name, sizeof name, esi_from_local_pid(self->id));
    esi_log(ESI_LOG_WARNING,
            "%s exits with not_owner: another process waits at the same end of its channel. Several %s need "
            "es_chan_share()",
            name, end == ESI_CHAN_IN ? "receivers" : "senders");
    esi_end_with(self, es_from_atom(es_am_not_owner));
}

/* Are the fields still those of the channel of `generation`? They stay after it is freed, until its memory is used
 * again. With the lock. */
static bool chan_remembers(const struct esi_chan *chan, uint16_t generation)
{
    return chan->generation == (chan->size ? generation : esi_generation_next(generation));
}

void esi_misuse_check_late_sender(struct esi_process *self, struct esi_chan *chan, uint16_t generation,
                                  struct esi_payload payload, void *value)
{
    char name[96];
    esi_spin_lock(&chan->lock);
    const bool is_late = chan->has_lost_sender && chan_remembers(chan, generation);
    const bool was_shared = chan->is_shared[ESI_CHAN_OUT];
    esi_chan_unlock(chan);
    if (!is_late)
        return;
    esi_payload_free(payload, value);
    esi_print_whom(name, sizeof name, esi_from_local_pid(self->id));
    esi_log(ESI_LOG_WARNING, "%s exits with not_owner: its channel was closed %s", name,
            was_shared ? "after its last sender. Start each sender with es_out() of the channel, between "
                         "es_chan_share() and es_chan_close_after_senders()"
                       : "when another sender exited. Several senders need es_chan_share()");
    esi_end_with(self, es_from_atom(es_am_not_owner));
}

void esi_misuse_explain_closed(const struct esi_process *self, struct esi_chan *chan, uint16_t generation,
                               int end)
{
    char name[96];
    esi_spin_lock(&chan->lock);
    const bool is_due = (chan->abandoned & 1 << end) && chan_remembers(chan, generation);
    if (is_due)
        chan->abandoned ^= (uint8_t)(1 << end);
    esi_chan_unlock(chan);
    if (!is_due)
        return;
    esi_print_whom(name, sizeof name, esi_from_local_pid(self->id));
    if (end == ESI_CHAN_IN)
        esi_log(ESI_LOG_WARNING,
                "%s receives no more values: its shared end was closed when the process that held it exited. "
                "That process must outlive the receivers: start them in es_par, or call es_chan_share() in "
                "the process that created the channel",
                name);
    else
        esi_log(ESI_LOG_WARNING,
                "a value of %s is lost: its channel was closed when the process that held the sending end "
                "exited. "
                "Pass that end as the argument of es_spawn(), or in ES_WITH_ENDS()",
                name);
}

struct esi_process *esi_chan_enter(const void *handle, const char *function)
{
    const bool is_valid = esi_handle_is_well_formed(handle) && esi_handle_kind(handle) != ESI_HANDLE_OTHER;
    if (is_valid)
        esi_chan_probe(handle, &(const char){0});
    struct esi_process *self = esi_enter();
    if (self)
        esi_note_signal(self);
    if (self && !is_valid)
        esi_misuse_badarg(
            self, function,
            "the argument is not a channel, an end or a barrier. Pass the handle, not its address");
    return self;
}
