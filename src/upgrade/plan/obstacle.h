/* upgrade/plan/obstacle.h - decides whether a step can apply a changed field to a running process.
 * Call from: the release handler, while the survey is closed. */
#ifndef UPGRADE_PLAN_OBSTACLE_H
#define UPGRADE_PLAN_OBSTACLE_H

#include "upgrade/plan/plan.h"

/* A process with one of its specifications. */
struct esi_plan_subject {
    const struct esi_spec_report *report;
    const struct esi_reported_child *child; /* NULL: the specification is that of the report itself */
    const char *path;
    es_pid pid, owner;
};

struct esi_obstacle {
    bool needs_restart;
    const char *cause; /* NULL: the field always needs one, or there is no obstacle */
};

/* `started` has the value with which the process runs. */
struct esi_obstacle esi_obstacle_find(const struct esi_upgrade_plan *plan,
                                      const struct esi_plan_subject *subject,
                                      const struct esi_spec_field *field, const struct esi_started *started);

#endif
