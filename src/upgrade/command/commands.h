/* upgrade/command/commands.h - what the release handler does, by command or by itself. After an error es_last_detail() gives
 * the cause. */
#ifndef UPGRADE_COMMAND_COMMANDS_H
#define UPGRADE_COMMAND_COMMANDS_H

#include "upgrade/command/request.h"
#include "upgrade/release/state.h"

/* ---- upgrade.c ---- */

es_err esi_command_load(const struct esi_order *order);
es_err esi_command_upgrade(const struct esi_order *order);
es_err esi_command_promote(const struct esi_order *order);
es_err esi_command_rollback(const struct esi_order *order);

/* Goes back to the known good version for esi_release.trouble. */
void esi_upgrade_go_back(void);

/* Checks the version on trial, and promotes it if it has passed. Returns the time until the next look. */
int64_t esi_upgrade_see_to_trial(void);

/* ---- purge.c ---- */

es_err esi_command_purge(const struct esi_order *order);

/* Retires or unloads the versions that are spent and that nothing holds. False: one is left. */
bool esi_purge_spent(void);

/* ---- status.c ---- */

es_err esi_command_status(const struct esi_order *order);

/* ---- restart/restart.c ---- */

/* Call it when the options are set. It replaces their .node by the name of ENGSET_NODE. */
void esi_restart_init(void);

/* The upgrade with `restart`. */
es_err esi_restart(const struct esi_order *order);

/* True: this OS process only drains, and is ended here when that is done. A successor that has died is
 * replaced here, which waits for the start of the replacement. */
bool esi_restart_drains(void);

/* ---- canary/steps.c ---- */

/* Lets a proxy try `version` until all conversations of the service are with it. After ES_OK
 * esi_proxy_trial_end() must follow. ES_EPROTO: the version is worse. */
es_err esi_proxy_trial_run(const struct esi_order *order, struct esi_version *version);

/* Gives the name to the new process, or back to the old one. Does nothing if no trial runs. */
void esi_proxy_trial_end(bool takes_new);

#endif
