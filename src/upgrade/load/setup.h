/* upgrade/load/setup.h - runs .setup of a version's applications, each in a process that then stays, because static
 * variables may point to what it owns. Call from: the release handler. */
#ifndef UPGRADE_LOAD_SETUP_H
#define UPGRADE_LOAD_SETUP_H

#include "upgrade/load/version.h"

bool esi_version_has_setup(const struct esi_version *version);

/* `version` is the candidate. ES_EINVAL: a function has failed or crashed. ES_ETIMEOUT, ES_ENOMEM, ES_ELIMIT. */
es_err esi_setup_run(const struct esi_version *version, int64_t timeout_ms);

/* Terminates those processes before the module at `span` is unloaded, and waits for their destructors. */
void esi_setup_release(struct esi_span span);

/* Such a process does not keep its version loaded. */
bool esi_setup_is_process(const es_info *process);

#endif
