/* upgrade/trial/rates.h - the crashes, timeouts, failures and reductions of each version. The counts are
 * atomic (seq_cst): any thread may read them and add to them. */
#ifndef UPGRADE_TRIAL_RATES_H
#define UPGRADE_TRIAL_RATES_H

#include "upgrade/load/version.h"
#include "upgrade/trial/verdict.h"

/* Begins the time of `version`, without timeouts and failures. */
void esi_release_begin_rates(struct esi_version *version);
void esi_release_count_timeout(const struct esi_version *version);
void esi_release_add_failure(const struct esi_version *version);
struct esi_crashes esi_release_crashes_of(const struct esi_version *version);
struct esi_crashes esi_release_timeouts_of(const struct esi_version *version);
struct esi_crashes esi_release_failures_of(const struct esi_version *version);

/* Keeps the rates of the known good version, before a trial. NULL: forgets them. */
void esi_release_keep_good_rates(const struct esi_version *good);
/* False: the trial began with this OS process, and the rates are 0. */
bool esi_release_has_good_rates(void);
struct esi_crashes esi_release_good_crashes(void);
struct esi_crashes esi_release_good_timeouts(void);
struct esi_crashes esi_release_good_failures(void);

/* Returns the version for which a process with this function counts: for an event manager the current one.
 * NULL: none. Any thread. */
struct esi_version *esi_release_version_of(const void *function);

/* Adds up the reductions of the living processes of `version`, and counts them. */
int64_t esi_release_reductions(const struct esi_version *version, int64_t *processes);

#endif
