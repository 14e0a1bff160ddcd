/* upgrade/trial/scores.h - the scores of each version, and the baseline with which a trial compares them.
 *
 * Each version has one struct esi_scores. When the node leaves its known good version, it copies the scores of that
 * version into the *baseline*. The trial compares the new version with the baseline, and after a fallback the control
 * compares the known good version with it. */
#ifndef UPGRADE_TRIAL_SCORES_H
#define UPGRADE_TRIAL_SCORES_H

#include <pthread.h>
#include "upgrade/load/version.h"
#include "upgrade/trial/verdict.h"

/* Only the release handler changes it, so that process reads it without the lock. */
struct esi_baseline {
    pthread_mutex_t lock;    /* guards the kinds, here and in each version. No other lock is taken under it */
    _Atomic(bool) is_known;  /* false: the trial began with this OS process, and all scores are 0 */
    _Atomic int64_t time_ns; /* in which the scores were counted */
    struct esi_scores scores;
};
extern struct esi_baseline esi_baseline;

/* ---- the release handler, and before it the process that opens the release ---- */

/* Sets the scores of `version` to 0. It is about to become current, or a candidate. */
void esi_scores_begin(struct esi_version *version);

/* Copies the scores of the known good version. NULL: they are unknown. */
void esi_baseline_set(const struct esi_version *good);

/* ---- any thread ---- */

static inline void esi_score_add(struct esi_version *version, enum esi_score score)
{
    version->scores.counts[score]++;
}

/* Returns for how long the scores of `version` have been counted. */
int64_t esi_scores_time_ns(const struct esi_version *version);

/* Return a count with that time. */
struct esi_crashes esi_score_of(const struct esi_version *version, enum esi_score score);
struct esi_crashes esi_score_of_baseline(enum esi_score score);

/* Returns the version for which a process with this function counts: for an event manager the current one.
 * NULL: none. */
struct esi_version *esi_release_version_of(const void *function);

/* Adds up the reductions of the living processes of `version`, and counts them. */
int64_t esi_release_reductions(const struct esi_version *version, int64_t *processes);

#endif
