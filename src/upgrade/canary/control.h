/* upgrade/canary/control.h - pairs the calls of a server's canary with those that the old version has had at the same
 * time. The functions read no clock, allocate nothing and send nothing.
 *
 * The totals of the two versions cover different times, so an outage can be most of the canary's record and a small part
 * of the old version's. Here time is divided into slices, each of which ends when the old version has had a call. The
 * old version's numbers in a slice are scaled to the canary's number of calls. Their sum is the *control*: what the old
 * version would have done with the canary's traffic. This is called indirect standardisation. */
#ifndef UPGRADE_CANARY_CONTROL_H
#define UPGRADE_CANARY_CONTROL_H

#include "upgrade/canary/routing_table.h"
#include "upgrade/trial/verdict.h"

/* The totals of one version. */
struct esi_control_reading {
    struct esi_side_counts counts;
    int64_t crashes;
};

struct esi_control {
    struct esi_control_reading begun[ESI_SIDES]; /* when the open slice began */
    int64_t begun_ns;
    struct esi_control_sum {
        double calls, errors, timeouts, crashes, times[ESI_TIME_CLASSES];
    } sums[ESI_SIDES];        /* zero them at first */
    struct esi_errors of_old; /* in the same slices, but not scaled */
};

/* Begins a slice. What has happened since the end of the last one has no control, and does not count. */
void esi_control_skip(struct esi_control *control, const struct esi_control_reading now[static ESI_SIDES],
                      int64_t now_ns);

/* Ends the open slice if it is complete. Call it often while both versions serve. */
void esi_control_update(struct esi_control *control, const struct esi_control_reading now[static ESI_SIDES],
                        int64_t now_ns);

/* Is the canary worse than its control, by the rules of esi_verdict_is_worse()? */
bool esi_control_confirms(const struct esi_control *control);

#endif
