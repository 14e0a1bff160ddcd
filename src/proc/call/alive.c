/* alive.c - es_is_alive(): is a process alive after it has handled the signals that the caller sent
 * before?
 *
 * The request is a signal, so it arrives after all that the caller sent before. A process that computes
 * takes no signals, perhaps for ever. For such a process the watchdog looks at the signals that have
 * arrived, and answers. */
#include "proc/call/alive.h"

#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/node/outside.h"
#include "proc/schedule/schedule.h"

/* words: the caller, the reference. */
static void alive_arrive(struct esi_process *self, struct esi_message *block)
{
    esi_answer(block, es_from_atom(self->is_doomed ? es_am_false : es_am_true));
}

static void alive_nobody(struct esi_message *block)
{
    esi_answer(block, es_from_atom(es_am_false));
}

static const struct esi_signal_kind alive_kind = {"is_alive", alive_arrive, alive_nobody, NULL};

void esi_alive_answer_for(struct esi_process *p)
{
    /* seq_cst: before the look at the inbox. A thread that pushes a request after that look sets the flag
     * again. */
    atomic_fetch_and_explicit(&p->flags, ~(uint32_t)ESI_FLAG_ASKED, memory_order_seq_cst);
    if (p->is_doomed || p->is_ending || esi_signals_must_end(p))
        return;
    /* All signals that have arrived are in `taken` now. */
    for (struct esi_message **at = &p->taken; *at;) {
        struct esi_message *block = *at;
        if (block->kind != &alive_kind || block->to != p->id) {
            at = &block->next;
            continue;
        }
        *at = block->next;
        esi_answer(block, es_from_atom(es_am_true));
    }
}

/* Called when the request has been pushed, before each wait for the answer. The answer always comes, so
 * this returns false. */
static bool tell_watchdog(struct esi_process *self, uint64_t to)
{
    struct esi_process *p = esi_process_slot(to);
    (void)self;
    /* If the slot belongs to a later process by now, the watchdog looks once without need. seq_cst: pairs
     * with esi_alive_answer_for(). */
    atomic_fetch_or_explicit(&p->flags, ESI_FLAG_ASKED, memory_order_seq_cst);
    return false;
}

/* True if the inbox is open and no signal waits: then the process is alive now, and has handled what the
 * caller sent before. seq_cst: this thread sees the flag that the caller set after a push of its own. */
static bool is_plainly_alive(struct esi_process *p, uint64_t id)
{
    return !(atomic_load_explicit(&p->flags, memory_order_seq_cst) & ESI_FLAG_SIGNALS) &&
           atomic_load_explicit(&p->inbox, memory_order_seq_cst) == ESI_INBOX_WAITING &&
           esi_process_is(p, id);
}

static bool is_there(struct esi_process *p, es_pid pid)
{
    return p && esi_process_is(p, pid.id) &&
           atomic_load_explicit(&p->inbox, memory_order_acquire) != ESI_INBOX_CLOSED &&
           !esi_process_was_stranded(p);
}

static bool is_there_from_outside(es_pid pid)
{
    if (pid.node || !esi_outside_enter())
        return false;
    bool is_here = is_there(esi_process_slot(pid.id), pid);
    esi_outside_leave();
    return is_here;
}

bool es_is_alive(es_pid pid)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return is_there_from_outside(pid);
    struct esi_process *p = pid.node ? NULL : esi_process_slot(pid.id);
    es_term answer = es_from_atom(es_am_false);
    bool is_here = is_there(p, pid);
    if (es_pid_equal(pid, esi_process_pid(self)) || (is_here && is_plainly_alive(p, pid.id))) {
        answer = es_from_atom(es_am_true);
    } else if (is_here) {
        struct esi_message *request = esi_request_new(&alive_kind);
        if (!request)
            esi_end_with(self, es_from_atom(es_am_system_limit));
        esi_ask_until(self, pid.id, request, esi_reference_any(), ESI_NO_DEADLINE, tell_watchdog, &answer);
    }
    esi_leave();
    return es_is(answer, es_am_true);
}
