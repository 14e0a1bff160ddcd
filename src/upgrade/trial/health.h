/* upgrade/trial/health.h - runs the health check of the version on trial. Call from: the release handler. */
#ifndef UPGRADE_TRIAL_HEALTH_H
#define UPGRADE_TRIAL_HEALTH_H

#include <engset/proc.h>

/* Ends a check that runs, and forgets all results. */
void esi_health_reset(void);

/* Starts a check if none runs, and ends one that is overdue. */
void esi_health_poll(void);

/* Takes each DOWN message of the handler. The third failure in a row raises the alarm. */
void esi_health_on_down(es_ref monitor, es_term reason);

/* True: the version has no check, or the last one has passed. */
bool esi_health_is_good(void);

/* Returns the cause of the last failure. */
const char *esi_health_failure(void);

#endif
