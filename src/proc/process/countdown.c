/* proc/process/countdown.c - keeps a timer and its signal as an attachment, under the signal's kind. */
#include "proc/process/countdown.h"

#include "proc/mailbox/block.h"
#include "proc/schedule/schedule.h"

struct countdown {
    struct esi_attachment attachment;
    struct esi_signal_timer timer;
};

static void countdown_end(struct esi_process *p, struct esi_attachment *attachment, es_term reason)
{
    (void)p, (void)reason;
    struct countdown *countdown = ESI_CONTAINER_OF(attachment, struct countdown, attachment);
    const bool has_signal = esi_timer_cancel(&countdown->timer.timer);
    if (has_signal)
        esi_message_free(countdown->timer.signal);
    esi_block_free(countdown, sizeof *countdown);
}

static const struct esi_attachment_kind countdown_kind = {
    .name = "countdown", .order = ESI_ATTACHMENT_COUNTDOWN, .ended = countdown_end};

bool esi_countdown_start(struct esi_process *p, struct esi_message *signal, int64_t time_ms)
{
    struct countdown *countdown = esi_block_alloc_zeroed(sizeof *countdown);
    if (!countdown) {
        esi_message_free(signal);
        return false;
    }
    const bool is_new =
        esi_attachment_insert(p, &countdown->attachment, &countdown_kind, (uintptr_t)signal->kind);
    esi_assert(is_new);
    signal->to = p->id;
    countdown->timer.signal = signal;
    esi_timer_init(&countdown->timer.timer, ESI_RINGS_SIGNAL);
    esi_timer_start(&countdown->timer.timer, esi_deadline_in_ms(time_ms));
    return true;
}

bool esi_countdown_exists(struct esi_process *p, const struct esi_signal_kind *kind)
{
    return esi_attachment_find(p, ESI_ATTACHMENT_COUNTDOWN, (uintptr_t)kind) != NULL;
}

void esi_countdown_cancel(struct esi_process *p, const struct esi_signal_kind *kind)
{
    struct esi_attachment *attachment = esi_attachment_find(p, ESI_ATTACHMENT_COUNTDOWN, (uintptr_t)kind);
    if (!attachment)
        return;
    esi_attachment_remove(p, attachment);
    countdown_end(p, attachment, es_none());
}
