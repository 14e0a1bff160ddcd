/* upgrade/plan/notes.h - adds to a plan what no step can change. Call from: the release handler. */
#ifndef UPGRADE_PLAN_NOTES_H
#define UPGRADE_PLAN_NOTES_H

#include "upgrade/plan/plan.h"

/* Adds the defaults of settings, code that runs only at a start, metrics and contracts. */
void esi_plan_add_notes(struct esi_upgrade_plan *plan);

/* Adds what happens to the states of the `count` processes of a route. `route` NULL: of the event managers. */
struct esi_route;
void esi_plan_add_states(struct esi_upgrade_plan *plan, const struct esi_route *route, int64_t count);

#endif
