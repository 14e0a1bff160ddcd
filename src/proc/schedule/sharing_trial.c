/* sharing_trial.c - measures whether a node gets more work done when its schedulers share. */
#include "proc/schedule/sharing_trial.h"

#include <stdbool.h>

enum { MS = 1000000, BASELINE_NS = 2 * MS, CHECK_NS = MS };
/* The first run is short, since a baseline may be low by chance. */
enum { LENGTH_MIN_NS = 16 * MS, LENGTH_MAX_NS = 128 * MS };
enum { PAUSE_MIN_NS = 2 * MS, PAUSE_MAX_NS = 512 * MS, GROWTH = 4 };
/* The first credit pays for a wake-up and a cold cache. The limit lets a run end soon when the load changes. */
enum { FIRST_CREDIT_NS = MS * 3 / 4, CREDIT_MAX_NS = 4 * MS };
enum { GAIN_PERCENT = 15, SATURATED_PERCENT = 90 };

static uint64_t sharing_grow(uint64_t time_ns, uint64_t min_ns, uint64_t max_ns)
{
    const uint64_t grown_ns = time_ns ? GROWTH * time_ns : min_ns;
    return grown_ns < max_ns ? grown_ns : max_ns;
}

static struct esi_sharing_sample sharing_since(struct esi_sharing_sample last, struct esi_sharing_sample now)
{
    return (struct esi_sharing_sample){.time_ns = now.time_ns - last.time_ns,
                                       .busy_ns = now.busy_ns - last.busy_ns,
                                       .reductions = now.reductions - last.reductions};
}

static void sharing_pause(struct esi_sharing_trial *trial, uint64_t until_ns)
{
    trial->phase = ESI_SHARING_PAUSES;
    trial->sharing = ESI_SHARING_NONE;
    trial->until_ns = until_ns;
}

static void sharing_begin_baseline(struct esi_sharing_trial *trial, struct esi_sharing_sample now)
{
    trial->phase = ESI_SHARING_MEASURES;
    trial->until_ns = now.time_ns + BASELINE_NS;
    trial->last = now;
}

static void sharing_end_baseline(struct esi_sharing_trial *trial, struct esi_sharing_sample now,
                                 enum esi_sharing proposed)
{
    const struct esi_sharing_sample done = sharing_since(trial->last, now);
    const bool is_late = now.time_ns > trial->until_ns + BASELINE_NS;
    if (proposed == ESI_SHARING_NONE && !is_late)
        return;
    const bool is_saturated = 100 * done.busy_ns >= SATURATED_PERCENT * done.time_ns;
    if (is_late || !is_saturated || !done.reductions) {
        sharing_pause(trial, now.time_ns + PAUSE_MIN_NS);
        return;
    }
    trial->phase = ESI_SHARING_RUNS;
    trial->sharing = proposed;
    trial->length_ns = sharing_grow(trial->length_ns, LENGTH_MIN_NS, LENGTH_MAX_NS);
    trial->until_ns = now.time_ns + trial->length_ns;
    trial->last = now;
    trial->baseline = done;
    if (trial->credit_ns < FIRST_CREDIT_NS)
        trial->credit_ns = FIRST_CREDIT_NS;
}

/* Returns by how much `done` is above the goal. One further core always counts: a thief that searches is not
 * busy, but takes processor time. */
static int64_t sharing_surplus_ns(const struct esi_sharing_trial *trial, struct esi_sharing_sample done)
{
    const struct esi_sharing_sample baseline = trial->baseline;
    const uint64_t work_ns = done.reductions * baseline.busy_ns / baseline.reductions;
    const uint64_t kept_ns = done.time_ns * baseline.busy_ns / baseline.time_ns;
    const uint64_t further_ns = done.busy_ns > kept_ns + done.time_ns ? done.busy_ns - kept_ns : done.time_ns;
    const uint64_t goal_ns = kept_ns + further_ns * GAIN_PERCENT / 100;
    return (int64_t)(work_ns - goal_ns);
}

static void sharing_check(struct esi_sharing_trial *trial, struct esi_sharing_sample now)
{
    const struct esi_sharing_sample done = sharing_since(trial->last, now);
    if (done.time_ns > PAUSE_MAX_NS) { /* the node was idle: what comes now is other work */
        *trial = (struct esi_sharing_trial){0};
        return;
    }
    trial->last = now;
    trial->credit_ns += sharing_surplus_ns(trial, done);
    if (trial->credit_ns > CREDIT_MAX_NS)
        trial->credit_ns = CREDIT_MAX_NS;
    const bool is_over = now.time_ns >= trial->until_ns;
    const int64_t needed_ns = is_over ? FIRST_CREDIT_NS : 0;
    if (trial->credit_ns < needed_ns) {
        trial->length_ns = 0;
        trial->pause_ns = sharing_grow(trial->pause_ns, PAUSE_MIN_NS, PAUSE_MAX_NS);
        sharing_pause(trial, now.time_ns + trial->pause_ns);
    } else if (is_over) {
        trial->pause_ns = 0;
        sharing_pause(trial, now.time_ns);
    }
}

struct esi_sharing_trial esi_sharing_trial_next(struct esi_sharing_trial trial, struct esi_sharing_sample now,
                                                enum esi_sharing proposed)
{
    switch (trial.phase) {
    case ESI_SHARING_PAUSES:
        if (now.time_ns >= trial.until_ns && proposed != ESI_SHARING_NONE)
            sharing_begin_baseline(&trial, now);
        break;
    case ESI_SHARING_MEASURES:
        if (now.time_ns >= trial.until_ns)
            sharing_end_baseline(&trial, now, proposed);
        break;
    case ESI_SHARING_RUNS:
        if (now.time_ns >= trial.last.time_ns + CHECK_NS)
            sharing_check(&trial, now);
        break;
    }
    return trial;
}
