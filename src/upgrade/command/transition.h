/* upgrade/command/transition.h - leads one change of version through its plan. Upgrade, dry run, rollback and fallback
 * all take these steps:
 *
 *   open --> plan --> set up --> start early --> commit --> finish --> close
 *
 * The node keeps running meanwhile, so the supervisors report again at the commit, and the steps after it follow from
 * those reports. An error before the commit changes nothing that esi_transition_close() does not undo.
 *
 * Call from: the release handler. */
#ifndef UPGRADE_COMMAND_TRANSITION_H
#define UPGRADE_COMMAND_TRANSITION_H

#include "upgrade/plan/plan.h"
#include "upgrade/switch/changeover.h"

enum { ESI_CHANGE_VERSION_MS = 5000 }; /* the default timeout of a change */

struct esi_transition {
    struct esi_upgrade_plan plan;
    struct esi_changeover change;
    int64_t time_ns; /* of the survey, the commit and the steps after it */
};

/* Finds the conversions for the next transition. */
es_err esi_transition_find_routes(const struct esi_version *from, const struct esi_version *to,
                                  struct esi_route_options options);

/* The caller has set `change`, and the options of `plan`. */
void esi_transition_open(struct esi_transition *t);

/* Any thread. */
bool esi_transition_is_open(void);

/* Surveys the node, and replaces the plan. The errors are those of esi_changeover_run(). */
es_err esi_transition_plan(struct esi_transition *t);

/* Adds the static variables that have changed by now to the losses of the plan. Only before the commit. */
void esi_transition_find_statics(const struct esi_transition *t);

/* Makes the version the candidate, and runs its .setup. */
es_err esi_transition_set_up(struct esi_transition *t);

/* Moves the processes to the version, which is then on trial unless it is known good. A dry run only tries that. */
es_err esi_transition_commit(struct esi_transition *t);

/* Takes the steps that follow the commit. After an error the new version is still current. */
es_err esi_transition_finish(struct esi_transition *t);

/* Keeps es_last_detail(). */
void esi_transition_close(struct esi_transition *t);

/* Goes back to `to` by all of the above. Only the commit can fail: it waits for no process. */
es_err esi_transition_go_back(struct esi_version *to, enum esi_restart_policy policy);

/* Completes or abandons the transition of a handler that has exited. */
void esi_transition_recover(void);

/* The node has stopped. Any thread. */
void esi_transition_clear(void);

#endif
