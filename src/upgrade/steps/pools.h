/* upgrade/steps/pools.h - checks that the isolated pools can start workers in the new version. */
#ifndef UPGRADE_STEPS_POOLS_H
#define UPGRADE_STEPS_POOLS_H

#include "upgrade/plan/plan.h"

/* Waits until each has started one. After the other steps, in the release handler. ES_EINVAL, ES_ETIMEOUT. */
es_err esi_steps_await_pools(struct esi_upgrade_plan *plan);

#endif
