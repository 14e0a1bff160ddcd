/* upgrade/canary/comparison.h - decides from the tallies of a listener whether its canary is worse than the old version.
 * The functions read no clock, allocate nothing and send nothing.
 *
 * Below 100 % both versions serve random samples of the same clients at the same time. So an outage or a bad client
 * affects both, and only a difference that chance does not explain counts. At 100 % there is only the old version's
 * history, so "worse" means that the canary must return to a lower share. */
#ifndef UPGRADE_CANARY_COMPARISON_H
#define UPGRADE_CANARY_COMPARISON_H

#include "upgrade/canary/tally.h"
#include "upgrade/release/record.h"
#include "upgrade/trial/excess.h"

struct esi_comparison {
    struct esi_tally_figures kinds[ESI_SPLIT_KINDS]; /* the caller renews them before each call */
    struct esi_excess excesses[ESI_SPLIT_KINDS];     /* of the new version, over all steps */
    int share;                                       /* -1: no step has begun */
    bool has_lower_step;                             /* one between 0 and 100 % has begun */
    int64_t step_ns;                                 /* when the share last changed */
    struct esi_figures earlier;     /* of the new version, before the step was last repeated */
    struct esi_crashes old_crashes; /* of the finished steps; the time is scaled to all clients */
};

void esi_comparison_init(struct esi_comparison *c, int64_t now_ns);

/* A step with the same share as the last one repeats that, and keeps its figures. */
void esi_comparison_begin_step(struct esi_comparison *c, int share, int64_t now_ns);

/* Returns the figures of one version in this step, for all kinds of work together. */
struct esi_figures esi_comparison_step_of(const struct esi_comparison *c, enum esi_side side);

/* Returns the errors of the new version in all steps. */
struct esi_errors esi_comparison_errors(const struct esi_comparison *c);

/* Takes account of the latest figures. True: the new version is worse, and `reason` describes how. */
bool esi_comparison_update(struct esi_comparison *c, int64_t now_ns, char reason[static ESI_REFUSAL_BYTES]);

/* Ends the step. False: it must be repeated, since more clients might confirm `reason`. */
bool esi_comparison_end_step(struct esi_comparison *c, int64_t now_ns, char reason[static ESI_REFUSAL_BYTES]);

#endif
