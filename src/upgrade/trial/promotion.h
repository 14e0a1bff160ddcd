/* upgrade/trial/promotion.h - watches the version on trial, and decides when it is known good.
 * Call from: the release handler. */
#ifndef UPGRADE_TRIAL_PROMOTION_H
#define UPGRADE_TRIAL_PROMOTION_H

#include <stdbool.h>
#include <stdint.h>

/* Forgets what it has seen: a trial begins or ends. */
void esi_promotion_reset(void);

/* Counts only the work that the processes of `version` do from now on, also after a reset. NULL: all work. */
struct esi_version;
void esi_promotion_count_work(const struct esi_version *version);

/* Return the time after which a callback counts as hung, and the time between two checks. */
int64_t esi_promotion_hang_ns(void);
int64_t esi_promotion_period_ms(void);

/* Runs the checks that are due. True: the version has passed its trial. `*wait_ms` is the time until the next
 * call. */
bool esi_promotion_check(int64_t *wait_ms);

#endif
