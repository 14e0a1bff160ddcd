/* read_process_wait.c - reads the records of calls, channels, barriers, es_par, registries and mutexes of a
 * suspended process. */
#include "deadlock/read_process_wait.h"

#include <pthread.h>
#include "backtrace/unwind.h"
#include "chan/waiter.h"
#include "chan/par.h"
#include "link/registry.h"
#include "platform/clock.h"
#include "platform/context.h"
#include "proc/call/call.h"
#include "proc/mailbox/send_wait.h"
#include "proc/process/end_state.h"
#include "proc/process/mutex.h"
#include "proc/schedule/hibernate.h"

/* ---- suspending ---- */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Reads whole words without synchronisation, and follows no pointer among them. */
__attribute__((noinline, no_sanitize("thread"))) static bool
waits_has_record(const volatile struct esi_process *p, bool only_call)
{
    return p->fiber.stack && (p->call || (!only_call && p->extra));
}

bool esi_waits_may_call(uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    return p && waits_has_record(p, true);
}

bool esi_waits_may_wait(uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    return p && waits_has_record(p, false);
}

void esi_waits_lock(void)
{
    pthread_mutex_lock(&lock);
}

void esi_waits_unlock(void)
{
    pthread_mutex_unlock(&lock);
}

struct esi_process *esi_waits_suspend(uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    if (!p || !esi_inbox_is_waiting(&p->inbox) || !esi_inbox_wake(&p->inbox))
        return NULL;
    if (esi_process_is(p, id) && !esi_process_is_doomed(p) && !p->suspend_count)
        return p;
    esi_park_again(p);
    return NULL;
}

void esi_waits_resume(struct esi_process *p)
{
    esi_park_again(p);
}

/* ---- what it waits for ---- */

static uint64_t key_of(const void *resource)
{
    return ESI_KEY_RESOURCE | (uintptr_t)resource;
}

static uint64_t key_of_shared(const struct esi_chan *chan, int end)
{
    return key_of(chan) + 1 + (unsigned)end;
}

static struct esi_chan_waiter *waits_waiter(const struct esi_process *p)
{
    return p->extra ? p->extra->chan_waiter : NULL;
}

static struct esi_awaited awaited_of_call(struct esi_process *p)
{
    struct esi_call *call = p->call;
    uint64_t deadline_ns = ESI_NO_DEADLINE;
    const bool sends = esi_send_waits_for(p, call->server, &deadline_ns);
    const uint64_t server = call->find_server ? call->find_server(call) : call->server;
    return (struct esi_awaited){.kind = sends ? ESI_WAIT_MAILBOX : ESI_WAIT_CALL,
                                .key = call->is_answered || deadline_ns != ESI_NO_DEADLINE ? 0 : server,
                                .partner = server,
                                .cycle_mark = &call->cycle_mark};
}

/* With the lock of the channel, in whose list the clause is. */
static struct esi_awaited awaited_of_channel(const struct esi_clause *clause)
{
    const struct esi_chan *chan = clause->chan;
    if (chan->is_barrier)
        return (struct esi_awaited){.kind = ESI_WAIT_BARRIER, .key = key_of(chan)};
    const int other = !clause->end;
    const uint64_t owner = esi_chan_owner(chan, other);
    const bool is_own = owner == clause->waiter->process->id, is_unused = chan->owner[other] != owner;
    struct esi_awaited awaited = {.kind = clause->end == ESI_CHAN_OUT ? ESI_WAIT_SEND : ESI_WAIT_RECEIVE,
                                  .key = owner,
                                  .partner = owner,
                                  .is_conversation = chan->back != NULL};
    if (chan->is_shared[other]) {
        awaited.doubt = ESI_DOUBT_SHARED;
        awaited.key = key_of_shared(chan, other);
        awaited.partner = is_own || is_unused ? 0 : owner;
    } else if (is_unused) {
        awaited.doubt = ESI_DOUBT_UNUSED;
        awaited.key = is_own ? 0 : owner; /* a maker that waits at one end has made the other for a partner */
    } else if (is_own) {
        awaited.doubt = ESI_DOUBT_OWN;
    }
    if (!clause->waiter->is_patient)
        awaited.key = 0;
    return awaited;
}

static struct esi_awaited awaited_of_clause(const struct esi_clause *clause)
{
    struct esi_awaited awaited = {0};
    esi_spin_lock(&clause->chan->lock);
    if (clause->is_waiting && clause->waiter->state == ESI_CHOICE_OPEN)
        awaited = awaited_of_channel(clause);
    esi_chan_unlock(clause->chan);
    awaited.cycle_mark = &clause->waiter->cycle_mark;
    return awaited;
}

int esi_waits_count(const struct esi_process *p)
{
    const struct esi_chan_waiter *waiter = waits_waiter(p);
    return !p->call && waiter && waiter->count > 1 ? waiter->count : 1;
}

struct esi_awaited esi_waits_get(struct esi_process *p, int alternative)
{
    esi_assert(alternative < esi_waits_count(p));
    if (p->call)
        return awaited_of_call(p);
    const struct esi_chan_waiter *waiter = waits_waiter(p);
    if (waiter && waiter->count > 0)
        return awaited_of_clause(&waiter->clauses[alternative]);
    uint32_t *mark;
    const uint64_t starting = esi_registry_awaited(p, &mark);
    if (starting)
        return (struct esi_awaited){
            .kind = ESI_WAIT_START, .key = starting, .partner = starting, .cycle_mark = mark};
    const struct esi_par *par = esi_par_awaited(p, &mark);
    if (par)
        return (struct esi_awaited){.kind = ESI_WAIT_PAR, .key = key_of(par), .cycle_mark = mark};
    for (struct esi_mutex_claim claim = {0}; esi_mutex_claim_next(p, &claim);)
        if (!claim.is_granted)
            return (struct esi_awaited){.kind = ESI_WAIT_MUTEX,
                                        .key = key_of(claim.mutex),
                                        .holder = claim.holder,
                                        .cycle_mark = claim.cycle_mark};
    return (struct esi_awaited){0};
}

/* ---- what it holds ---- */

void esi_waits_each_held(struct esi_process *p, void (*visit)(void *context, uint64_t key, uint64_t holder),
                         void *context)
{
    const struct esi_par *par = esi_par_of_branch(p);
    if (par)
        visit(context, key_of(par), p->id);
    for (struct esi_mutex_claim claim = {0}; esi_mutex_claim_next(p, &claim);)
        if (claim.is_granted)
            visit(context, key_of(claim.mutex), p->id);
    const struct esi_chan_waiter *waiter = waits_waiter(p);
    if (!waiter)
        return;
    const struct esi_chan *waits_at = waiter->count > 0 ? waiter->clauses->chan : NULL;
    for (uint32_t i = 0; i < waiter->end_capacity; i++) {
        const void *handle = (const void *)(uintptr_t)waiter->ends[i];
        const struct esi_chan *barrier = esi_chan_of(handle);
        if (esi_handle_kind(handle) == ESI_HANDLE_OTHER && barrier != waits_at && !esi_par_pauses(p, barrier))
            visit(context, key_of(barrier), p->id);
    }
    for (int end = 0; end < 2; end++)
        if (waiter->last_shared[end] && waiter->last_shared[end] != waits_at)
            visit(context, key_of_shared(waiter->last_shared[end], end), p->id);
}

/* ---- where ---- */

void esi_waits_unwind(struct esi_process *p, struct esi_error_trace *out)
{
    out->count = 0;
    if (!p->fiber.stack)
        return;
    const bool hibernates = p->is_hibernated == ESI_HIBERNATED;
    if (hibernates)
        esi_hibernate_restore(p);
    const struct esi_stack_span span = {(uintptr_t)p->fiber.sp & ~(uintptr_t)7,
                                        (uintptr_t)p->fiber.stack->high};
    const struct esi_chan_waiter *waiter = waits_waiter(p);
    struct esi_frame frame = {.is_call = true};
    if (esi_context_place(p->fiber.sp, &frame.pc, &frame.sp, &frame.fp))
        out->count = esi_unwind(frame, span, out->frames, ESI_FAULT_FRAMES);
    else if (waiter && waiter->count > 0 && esi_waits_get(p, 0).kind != ESI_WAIT_BARRIER)
        out->frames[out->count++] = waiter->call_site;
    if (hibernates)
        esi_hibernate_stack(p);
}
