/* tally.c - adds up the outcomes of a canary, for each step and for all steps. */
#include "upgrade/canary/tally.h"

#include <string.h>
#include "base/assert.h"

void esi_tally_init(struct esi_tally *tally)
{
    tally->failure.evidence = 1;
    tally->delay.evidence = 1;
    tally->delay_ns = INT64_MAX;
}

void esi_tally_begin_step(struct esi_tally *tally)
{
    memset(tally->step, 0, sizeof tally->step);
}

/* A client at 100 % had no chance to get the old version. It is not even marked as seen, so that it can still give
 * evidence at a lower share. */
static void symptom_add(struct esi_symptom *symptom, const struct esi_split_client *client)
{
    if (client->share == ESI_SPLIT_ALL)
        return;
    uint32_t *seen = symptom->seen[client->id % ESI_SEEN_SETS];
    const uint32_t mark = client->id ^ client->is_new;
    for (int i = 0; i < ESI_SEEN_WAYS; i++) {
        if (seen[i] == mark)
            return;
    }
    memmove(seen + 1, seen, (ESI_SEEN_WAYS - 1) * sizeof *seen);
    seen[0] = mark;
    symptom->evidence = esi_verdict_add_evidence(symptom->evidence, client->share, client->is_new);
}

void esi_tally_add(struct esi_tally *tally, const struct esi_split_client *client,
                   enum esi_split_event outcome, int64_t time_ns)
{
    const enum esi_side side = client->is_new ? ESI_NEW : ESI_OLD;
    esi_assert(outcome >= ESI_SPLIT_OK);
    esi_assert(outcome < ESI_SPLIT_CANCEL);
    tally->step[side].outcomes[outcome - ESI_SPLIT_OK]++;
    tally->total_outcomes[side][outcome - ESI_SPLIT_OK]++;
    esi_sticky_users_add(&tally->users, client, outcome);
    if (outcome != ESI_SPLIT_OK)
        symptom_add(&tally->failure, client);
    if (time_ns < 0)
        return;
    tally->step[side].times[esi_verdict_class_of(time_ns)]++;
    if (time_ns > tally->delay_ns)
        symptom_add(&tally->delay, client);
}

static struct esi_figures outcomes_summarize(const int64_t outcomes[static ESI_TALLY_OUTCOMES])
{
    const int64_t successes = outcomes[0];
    const int64_t crashes = outcomes[ESI_SPLIT_CRASH - ESI_SPLIT_OK];
    const int64_t errors = outcomes[ESI_SPLIT_ERROR - ESI_SPLIT_OK] + crashes;
    return (struct esi_figures){.calls = successes + errors,
                                .errors = errors,
                                .crashes.count = crashes,
                                .timeouts = outcomes[ESI_SPLIT_TIMEOUT - ESI_SPLIT_OK]};
}

struct esi_tally_figures esi_tally_read(struct esi_tally *tally)
{
    struct esi_tally_figures f = {.failure_evidence = tally->failure.evidence,
                                  .delay_evidence = tally->delay.evidence};
    for (enum esi_side side = 0; side < ESI_SIDES; side++) {
        f.step[side] = outcomes_summarize(tally->step[side].outcomes);
        f.step[side].latency_ns = esi_verdict_latency_of(tally->step[side].times);
        f.total[side] = outcomes_summarize(tally->total_outcomes[side]);
    }
    f.users_confirm_crashes = esi_sticky_users_confirm(&tally->users, &f.total[ESI_NEW], &f.total[ESI_OLD]);
    tally->delay_ns = esi_verdict_delay_ns(&f.step[ESI_NEW], &f.step[ESI_OLD]);
    return f;
}
