/* batch.c - decides whether a connection's output waits for that of later messages: batch.h. */
#include "listener/batch.h"

#include <engset/receive.h>
#include <sys/param.h>
#include "behaviour/gen.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/deliver.h"
#include "proc/mailbox/signal.h"
#include "proc/node/hooks.h"
#include "proc/process/end_state.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/when_idle.h"

/* A larger write saves little more. */
enum { HELD_BYTES_MAX = 16 << 10 };

/* Nothing limits what arrives during a rest, so a connection rests only if its messages are small. */
enum { RESTING_BYTES_MAX = 1 << 10 };

/* When a hold ends, the messages that are in the mailbox already still share its write. Otherwise they would begin the next
 * hold immediately. With many subscribers that one would expire while the others are written, and so on for each message. But
 * a long mailbox must not break the bound of the delay. */
enum { LATE_MESSAGES_MAX = 127 };

/* The signal becomes a notification only if nothing else would make the connection check its output. That is
 * then the next message, so no es_receive in a callback finds it. */
static void batch_arrive(struct esi_process *self, struct esi_message *signal)
{
    struct esi_connection *c = esi_notifier_context_of(self);
    if (c) {
        c->awaits_idle = false;
        c->late_messages = MIN(self->mailbox.count, LATE_MESSAGES_MAX);
    }
    if (!c || !c->needs_wakeup || self->mailbox.count > 0) {
        esi_message_free(signal);
        return;
    }
    signal->kind = NULL;
    esi_deliver_first(self, signal);
}

/* False: there is no memory. */
static bool batch_await_idle(struct esi_connection *c, bool may_rest)
{
    static const struct esi_signal_kind kind = {.name = "batch", .arrive = batch_arrive};
    struct esi_process *self = esi_enter();
    self->has_wait_hook = true;
    struct esi_message *signal = esi_message_new_private(ESI_WHEN_IDLE_BYTES);
    const bool has_memory = signal != NULL;
    const bool is_limited = self->flags & ESI_FLAG_LIMITED; /* its mailbox would fill during a rest */
    if (has_memory) {
        signal->term = esi_notification();
        signal->tag = esi_term_tag(signal->term);
        signal->kind = &kind;
        signal->to = self->id;
        c->awaits_idle = true;
        esi_when_idle_send(signal, may_rest && !is_limited);
    }
    esi_leave();
    return has_memory;
}

/* An es_receive in a callback may have taken the late messages. */
static bool batch_takes_late_message(struct esi_connection *c)
{
    if (c->late_messages == 0)
        return false;
    c->late_messages--;
    return !esi_gen_is_idle();
}

bool esi_batch_hold(struct esi_connection *c, bool is_after_call)
{
    const size_t queued = esi_connection_queued(c);
    if (queued == 0 || queued >= HELD_BYTES_MAX || c->failure.w)
        return false;
    c->needs_wakeup = true;
    if (c->is_holding)
        return c->awaits_idle || batch_takes_late_message(c);
    if (!esi_connection_send_at_exit(c))
        return false;
    /* On a busy node each call of a series would wait for a whole rest. */
    const bool may_rest = !is_after_call && queued <= RESTING_BYTES_MAX;
    c->is_holding = c->awaits_idle || batch_await_idle(c, may_rest);
    return c->is_holding;
}

/* The caller is registered for its wait, so it cannot run `terminate`. If the send lacks memory, the process therefore
 * exits as if it were killed in that wait. */
static bool batch_send_before_wait(struct esi_process *self)
{
    struct esi_connection *c = esi_notifier_context_of(self);
    if (!c || !c->is_holding || esi_process_is_doomed(self))
        return false;
    const int code = *es_errno();
    const bool has_terminate_hook = self->has_terminate_hook;
    self->has_terminate_hook = false;
    esi_leave();
    esi_connection_send(c);
    esi_enter();
    self->has_terminate_hook = has_terminate_hook;
    *es_errno() = code;
    return true;
}

__attribute__((constructor(150))) static void batch_register(void)
{
    esi_before_wait_hook = batch_send_before_wait;
}

void esi_batch_cancel_wakeup(struct esi_connection *c)
{
    if (!c->batches_output || c->is_http)
        return;
    c->needs_wakeup = false;
    for (;;) {
        es_receive {
            es_case(esi_notification()) {
            }
            es_after(0)
                return;
        }
    }
}
