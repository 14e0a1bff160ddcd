/* upgrade/command/change_version.h - the steps that upgrade, promotion, rollback and fall-back share.
 * Call from: the release handler. */
#ifndef UPGRADE_COMMAND_CHANGE_VERSION_H
#define UPGRADE_COMMAND_CHANGE_VERSION_H

#include "upgrade/command/request.h"
#include "upgrade/command/transition.h"

/* Keep and restore one copy of the record in memory. */
void esi_change_version_back_up_record(void);
void esi_change_version_restore_record(void);

/* Writes the record. If that fails, the copy is restored. */
es_err esi_change_version_save_record(void);

/* Records that `version` is refused. A failure to write the record is logged. */
void esi_change_version_refuse(const char *version, const char *reason);

/* Makes the change or its dry run, and reports to the client. `prepare`, unless it is NULL, runs when the plan is
 * accepted. */
es_err esi_change_version_by_request(struct esi_version *to, const struct esi_release_request *request,
                                     es_err (*prepare)(const struct esi_version *to));

#endif
