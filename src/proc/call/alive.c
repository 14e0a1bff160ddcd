/* alive.c - es_is_alive(): is a process alive after it has handled the signals that the caller sent
 * before?
 *
 * The request is a signal, so it arrives after all that the caller sent before. A process that computes
 * takes no signals, perhaps for ever. For such a process the watchdog looks at the signals that have
 * arrived, and answers.
 *
 * The answer only ends the wait: the result is always that of esi_process_has_exited(). A process that is
 * exiting answers by its exit. Its destructors may depend on the caller, so that wait has a limit. */
#include "proc/call/alive.h"

#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/call/deferred.h"
#include "proc/node/outside.h"
#include "proc/process/end_state.h"
#include "proc/process/exited.h"
#include "proc/process/misuse.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"
#include "term/compare.h"

/* Longer than a deferred kill and the wait for linked children together. */
enum { EXIT_WAIT_MS = 5000 };

/* Turns the request into a call that the exit of `self` answers. False: the request needs an answer now. */
static bool alive_answer_at_exit(struct esi_process *self, const struct esi_message *request)
{
    const uint64_t caller = request->words[0], reference = request->words[1];
    if (!esi_process_is_doomed(self))
        return false;
    return esi_call_serve(self, caller, reference) == ES_OK;
}

/* words: the caller, the reference. */
static void alive_arrive(struct esi_process *self, struct esi_message *block)
{
    if (alive_answer_at_exit(self, block))
        esi_message_free(block);
    else
        esi_answer(block, es_from_atom(es_am_true));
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
    if (esi_process_is_doomed(p) || esi_signals_must_end(p))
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
           !esi_process_seems_doomed(p) && esi_process_is(p, id);
}

/* Waits until the process `id` has handled the signals of `self`, or has exited. */
static void alive_await_signals(struct esi_process *self, uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    while (!esi_process_has_exited(id) && !is_plainly_alive(p, id)) {
        es_term answer;
        struct esi_message *request = esi_request_new(&alive_kind);
        if (!request)
            esi_end_with(self, es_from_atom(es_am_system_limit));
        const uint64_t deadline_ns = esi_clock_now_ns() + (uint64_t)EXIT_WAIT_MS * ESI_NS_PER_MS;
        const es_err error =
            esi_ask_until(self, id, request, esi_reference_any(), deadline_ns, tell_watchdog, &answer);
        if (error == ES_OK || esi_process_seems_doomed(p))
            return;
    }
}

static bool is_there_from_outside(es_pid pid)
{
    if (pid.node || !esi_outside_enter())
        return false;
    bool is_here = !esi_process_has_exited(pid.id);
    esi_outside_leave();
    return is_here;
}

/* A pid of an earlier run of this node has a node too, but its process is known to be gone. */
static bool is_of_another_node(es_pid pid)
{
    return pid.node && !esi_node_is_here(esi_atom_of_index(pid.node));
}

bool es_is_alive(es_pid pid)
{
    static const char remote[] = "the process belongs to another node. Use es_monitor()";
    struct esi_process *self = esi_enter();
    if (is_of_another_node(pid)) {
        if (self)
            esi_misuse_badarg(self, "is_alive", remote);
        es_fail(ES_EINVAL, "is_alive: %s", remote);
        return false;
    }
    if (!self)
        return is_there_from_outside(pid);
    bool is_alive = es_pid_equal(pid, esi_process_pid(self));
    if (!is_alive && !pid.node) {
        if (!esi_process_is_doomed(self)) /* a wait would cut the caller's destructor short */
            alive_await_signals(self, pid.id);
        is_alive = !esi_process_has_exited(pid.id);
    }
    esi_leave();
    return is_alive;
}
