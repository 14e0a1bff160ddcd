/* upgrade/plan/migrations.h - adds the migrations of each database to a plan, by the last readings of
 * release/databases.h. Call from: the release handler. */
#ifndef UPGRADE_PLAN_MIGRATIONS_H
#define UPGRADE_PLAN_MIGRATIONS_H

#include "upgrade/plan/plan.h"

/* Adds those that an upgrade will run, and those that have run with another text. */
void esi_plan_add_migrations(struct esi_upgrade_plan *plan);

/* Adds a note for each database that is ahead of `to`. */
void esi_plan_add_databases_ahead(struct esi_upgrade_plan *plan);

#endif
