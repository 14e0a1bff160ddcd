/* upgrade/steps/running_requests.h - the HTTP requests of the departing version, which may need a child that stops.
 * Call from: the release handler. */
#ifndef UPGRADE_STEPS_RUNNING_REQUESTS_H
#define UPGRADE_STEPS_RUNNING_REQUESTS_H

#include "upgrade/plan/plan.h"

/* Waits until each has exited or begun its response, or until a fallback is due. False: the time is over. */
bool esi_running_requests_await(const struct esi_upgrade_plan *plan);

#endif
