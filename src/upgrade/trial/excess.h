/* upgrade/trial/excess.h - decides whether a version has more errors than its predecessor's rate explains. The
 * functions read no clock, allocate nothing and send nothing.
 *
 * This is Page's cumulative sum (CUSUM). Each error adds 1 to the sum, and each call subtracts the allowed
 * rate. An excess begins when the sum reaches 5, and lasts until it is 0 again. The sum is bounded, so the end
 * of an outage shows after a bounded number of calls, whereas a steady excess keeps the sum at its bound.
 *
 * An outage is an excess, too. So the result may delay a version, but must not reject it. */
#ifndef UPGRADE_TRIAL_EXCESS_H
#define UPGRADE_TRIAL_EXCESS_H

#include "upgrade/trial/verdict.h"

/* Set `begun_ns`, and zero the rest. */
struct esi_excess {
    int64_t begun_ns;
    struct esi_errors counted;
    double sum;
    bool is_present;
};

/* Returns the share of errors that is similar to that of the `old` version. */
double esi_excess_allowed_rate(struct esi_errors old);

/* Adds the calls since the last update. `total` counts from `begun_ns`. */
void esi_excess_update(struct esi_excess *excess, struct esi_errors total, double allowed_rate,
                       int64_t now_ns);

#endif
