/* proc/process/limits.c - the signal that changes a limit of a running process. */
#include "proc/process/limits.h"

#include "proc/mailbox/room.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

/* A sender may have seen the flag just before it is cleared, so the limit never becomes 0. All waiting senders try
 * again. */
static void limits_set_messages(struct esi_process *self, int32_t limit)
{
    self->message_limit = limit ? limit : INT32_MAX;
    if (limit)
        self->flags |= ESI_FLAG_LIMITED;
    else
        self->flags &= ~(uint32_t)ESI_FLAG_LIMITED;
    while (self->has_room_waiters && esi_room_has_any(self))
        esi_room_made(self);
}

/* words: the limit, its value. Without memory the signal arrives again. */
static void limits_arrive(struct esi_process *self, struct esi_message *signal)
{
    struct esi_process_extra *extra = esi_process_extra(self);
    if (!extra) {
        esi_signal_send(self->id, signal);
        return;
    }
    const uint64_t value = signal->words[1];
    switch ((enum esi_limit)signal->words[0]) {
    case ESI_MESSAGE_LIMIT:
        self->limit_policy = extra->limit_policy;
        limits_set_messages(self, (int32_t)value);
        break;
    case ESI_MESSAGE_LIMIT_POLICY:
        extra->limit_policy = (uint8_t)value;
        self->limit_policy = (uint8_t)value;
        break;
    case ESI_MEMORY_LIMIT_BYTES:
        extra->memory_limit_bytes = value;
        break;
    }
    esi_message_free(signal);
}

static const struct esi_signal_kind limits_kind = {.name = "change_limit", .arrive = limits_arrive};

es_err esi_limit_change(es_pid pid, enum esi_limit limit, uint64_t value)
{
    esi_enter();
    struct esi_message *signal = esi_message_new(2 * sizeof(uint64_t));
    if (signal) {
        signal->kind = &limits_kind;
        signal->words[0] = limit;
        signal->words[1] = value;
        esi_signal_send(pid.id, signal);
    }
    esi_leave();
    return signal ? ES_OK : ES_ENOMEM;
}
