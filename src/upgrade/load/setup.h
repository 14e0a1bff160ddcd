/* upgrade/load/setup.h - runs .setup of a version's applications, each in a process that then stays, because static
 * variables may point to what it owns. Call from: the release handler. */
#ifndef UPGRADE_LOAD_SETUP_H
#define UPGRADE_LOAD_SETUP_H

#include "upgrade/load/version.h"

bool esi_version_has_setup(const struct esi_version *version);

/* `version` is the candidate. ES_EINVAL: a function has failed or crashed. ES_ETIMEOUT, ES_ENOMEM, ES_ELIMIT. */
es_err esi_setup_run(struct esi_version *version, bool is_way_back, int64_t timeout_ms);

/* Runs the .setup of an application that starts. Call from: its master. */
es_err esi_setup_at_start(const es_application *application);

/* The current version stays, although the .setup of `rejected` may have run. Runs the current version's again. A
 * failure is logged. */
void esi_setup_restore(const struct esi_version *rejected, int64_t timeout_ms);

/* May a library still call code that this .setup has given it? An older .setup cannot undo a hook that it does not know. */
bool esi_setup_may_have_hooks(struct esi_setup_runs runs);

/* Does a process of that .setup have to outlive its module? It does if the current version may have found a
 * name that the process keeps alive: that of a table, or of a linked child. */
bool esi_setup_has_survivor(struct esi_setup_runs runs);

/* Terminates the other processes before that module is unloaded, and waits for their destructors. */
void esi_setup_release(struct esi_setup_runs runs);

/* Such a process does not keep its version loaded, unless it keeps a name alive. */
bool esi_setup_is_process(const es_info *process);
bool esi_setup_keeps_name(es_pid process);

#endif
