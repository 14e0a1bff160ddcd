/* upgrade/command/commands.h - the commands and the periodic work of the release handler. After an error
 * es_last_detail() gives the cause. */
#ifndef UPGRADE_COMMAND_COMMANDS_H
#define UPGRADE_COMMAND_COMMANDS_H

#include "upgrade/command/request.h"
#include "upgrade/load/version.h"

/* Each command has its es_release_verb, and its name in a request. Its function is esi_command_NAME(). */
#define ESI_COMMANDS(X)              \
    X(ES_RELEASE_STATUS, status)     \
    X(ES_RELEASE_LOAD, load)         \
    X(ES_RELEASE_UPGRADE, upgrade)   \
    X(ES_RELEASE_PROMOTE, promote)   \
    X(ES_RELEASE_ROLLBACK, rollback) \
    X(ES_RELEASE_PURGE, purge)       \
    X(ES_RELEASE_RELOAD, reload)

#define ESI_COMMAND_DECLARE(verb, name) es_err esi_command_##name(const struct esi_release_request *request);
ESI_COMMANDS(ESI_COMMAND_DECLARE)

/* ---- commands.c ---- */

/* Returns the name of a command in a request. NULL: there is no such command. Any thread. */
const char *esi_command_name(es_release_verb verb);
/* Finds a command by its name. False: there is none. Any thread. */
bool esi_command_find(const char *name, es_release_verb *out);
/* Runs the command of a request that esi_release_request_read() has accepted. */
es_err esi_command_run(const struct esi_release_request *request);

/* ---- canary/listener.c ---- */

/* Replaces the service of the request by the name of the only listener. ES_EINVAL: es_last_detail() lists them. */
es_err esi_canary_name_only_listener(struct esi_release_request *request);

/* ---- fall_back.c, promote.c ---- */

/* Returns to the known good version, because the alarm is raised. */
void esi_upgrade_fall_back(void);

/* Checks the version on trial, and promotes it if it has passed. Returns the time until the next check. */
int64_t esi_upgrade_check_trial(void);

/* ---- purge.c ---- */

/* Retires or unloads the versions that have `may_retire` and that nothing holds. False: one is left. */
bool esi_purge_unused(void);

/* Sets whether that spares the versions that have never run. Repeated dry runs then share one copy. */
void esi_purge_keep_dry_runs(bool keeps);

/* Retires those of them whose files have changed or gone, so that no command uses an earlier build, not even for a
 * conversion on its way. */
void esi_purge_changed_dry_runs(void);

/* If more than half of the slots are taken, does as esi_purge_unused(), and also retires the versions that processes
 * may only point to. The version `wanted` is about to be loaded. */
void esi_purge_free_slots(const char *wanted);

/* ---- restart/restart.c ---- */

/* Replaces .node of the options by the name in ENGSET_NODE. Call it after the options are set. */
void esi_restart_init(void);

/* Runs an upgrade that has the option `restart`. */
es_err esi_restart(const struct esi_release_request *request);

/* Returns true if this OS process only drains, and ends it when it has drained. Replaces a successor that has
 * died, and waits until the replacement has started. */
bool esi_restart_drains(void);

/* ---- canary/steps.c ---- */

struct esi_upgrade_plan;

/* Returns the server that the canary of `request` would replace, or none. A listener stays. */
es_pid esi_canary_replaces(const struct esi_release_request *request);

/* Rejects a canary that cannot work, and adds its entries to the plan. */
es_err esi_canary_check(const struct esi_release_request *request, struct esi_upgrade_plan *plan);

/* Tries the candidate until all new clients of the service go to it. esi_canary_end() must follow. ES_EPROTO: the
 * version is worse. */
es_err esi_canary_run(const struct esi_release_request *request, struct esi_upgrade_plan *plan);

/* Leaves the clients with the new version, or takes them back to the old one. Does nothing if no trial runs. */
void esi_canary_end(bool takes_new);

#endif
