/* upgrade/canary/children.h - runs the new version's additional children beside its canary.
 * Call from: the release handler. After an error es_last_detail() names the child and the cause. */
#ifndef UPGRADE_CANARY_CHILDREN_H
#define UPGRADE_CANARY_CHILDREN_H

#include "upgrade/plan/plan.h"

/* Starts the new children that can run beside all old ones, except temporary ones. The candidate finds renamed children
 * under their new names. */
es_err esi_steps_start_for_canary(struct esi_upgrade_plan *plan);

/* Restarts the permanent ones among them that have exited. ES_EPROTO: one does so too often. */
es_err esi_steps_renew_guests(struct esi_upgrade_plan *plan);

#endif
