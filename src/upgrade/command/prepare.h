/* upgrade/command/prepare.h - runs what a version must do before any process changes over to it, such as the
 * migrations of engset/sql.h. Call from: the release handler. */
#ifndef UPGRADE_COMMAND_PREPARE_H
#define UPGRADE_COMMAND_PREPARE_H

#include "upgrade/load/version.h"

/* Calls each function of the kind ESI_PART_PREPARE in a new process, and waits without a limit: the function has its
 * own. ES_EINVAL: one has failed or crashed, and es_last_detail() has the cause. ES_ENOMEM, ES_ELIMIT. */
es_err esi_prepare_version(const struct esi_version *version);

#endif
