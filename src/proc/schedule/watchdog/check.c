/* proc/schedule/watchdog/check.c - connects the sample, the decisions and the actions for one worker. */
#include "proc/schedule/watchdog/check.h"

#include "base/assert.h"
#include "proc/node/node.h"
#include "proc/schedule/evict.h"
#include "proc/schedule/idle_workers.h"
#include "proc/schedule/stranded.h"

/* Takes one decision, with the readings that it asks for, and carries it out. Readings take time and actions
 * change the facts, so the decision after either gets a new sample. */
static struct esi_watch_plan check_step(esi_watch_decider *decide, struct esi_watch_subject *subject,
                                        struct esi_watch_agenda *agenda)
{
    if (subject->has_acted || subject->sample.readings)
        esi_watch_sample_renew(subject);
    struct esi_watch_plan plan = decide(subject->state, &subject->sample, &agenda->round);
    while (plan.missing_reading) {
        esi_assert(!(subject->sample.readings & plan.missing_reading));
        esi_watch_sample_add(subject, plan.missing_reading, &agenda->round);
        plan = decide(subject->state, &subject->sample, &agenda->round);
    }
    if (plan.actions)
        esi_watch_act(subject, plan.actions, agenda);
    return plan;
}

static bool check_is_stranded(struct esi_worker *w)
{
    return atomic_load_explicit(&w->lost, memory_order_relaxed) == ESI_LOST_STRANDED &&
           esi_worker_is_stranded(w);
}

enum esi_watch_pace esi_watch_check(struct esi_worker *w, struct esi_watch_agenda *agenda)
{
    if (check_is_stranded(w)) {
        esi_evict_killed(w, true);
        /* The other residents may be killed yet. */
        return atomic_load_explicit(&w->pinned_count, memory_order_relaxed) > 0 ? ESI_PACE_TICKS
                                                                                : ESI_PACE_NONE;
    }
    if (atomic_load_explicit(&w->wants_successor, memory_order_seq_cst))
        esi_worker_replace(w);
    struct esi_watch_subject subject;
    esi_watch_sample_begin(&subject, w);
    const struct esi_watch_sample first = subject.sample;
    check_step(esi_watch_decide_turn, &subject, agenda);
    if (esi_watch_ran_ns(subject.state, &first, &agenda->round) > 0) {
        check_step(esi_watch_decide_handover, &subject, agenda);
        check_step(esi_watch_decide_process, &subject, agenda);
        check_step(esi_watch_decide_report, &subject, agenda);
    }
    if (esi_watch_needs_ticks(subject.state, &first, &agenda->round))
        return ESI_PACE_TICKS;
    return first.is_running ? ESI_PACE_SLOW : ESI_PACE_NONE;
}

void esi_watch_check_quickly(struct esi_worker *w, struct esi_watch_agenda *agenda)
{
    struct esi_watch_subject subject;
    esi_watch_sample_begin(&subject, w);
    if (subject.sample.has_scheduler)
        check_step(esi_watch_decide_quickly, &subject, agenda);
}

uint64_t esi_watch_check_stranded(struct esi_worker *w, struct esi_watch_agenda *agenda)
{
    struct esi_watch_subject subject;
    esi_watch_sample_begin(&subject, w);
    return check_step(esi_watch_decide_stranded, &subject, agenda).next_check_ns;
}

void esi_watch_check_simulated(struct esi_worker *w, struct esi_watch_agenda *agenda)
{
    struct esi_watch_subject subject;
    esi_watch_sample_begin(&subject, w);
    check_step(esi_watch_decide_simulated, &subject, agenda);
    check_step(esi_watch_decide_report, &subject, agenda);
}
