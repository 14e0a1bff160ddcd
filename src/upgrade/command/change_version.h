/* upgrade/command/change_version.h - the steps that upgrade, promotion, rollback and fall-back share.
 * Call from: the release handler. */
#ifndef UPGRADE_COMMAND_CHANGE_VERSION_H
#define UPGRADE_COMMAND_CHANGE_VERSION_H

#include "upgrade/command/request.h"
#include "upgrade/switch/changeover.h"

enum { ESI_CHANGE_VERSION_MS = 5000 }; /* the default timeout of a change */

/* Keep and restore one copy of the record in memory. */
void esi_change_version_back_up_record(void);
void esi_change_version_restore_record(void);

/* Writes the record. If that fails, the copy is restored. */
es_err esi_change_version_save_record(void);

/* Records that `version` is refused. A failure to write the record is logged. */
void esi_change_version_refuse(const char *version, const char *reason);

/* Resets the counts of crashes, violations, starts and timeouts of `version`. */
void esi_change_version_begin_count(struct esi_version *version);

/* Finds the conversions for the next esi_change_version_run(). */
es_err esi_change_version_find_routes(const struct esi_version *from, const struct esi_version *to,
                                      struct esi_route_options options);

/* Moves the processes to change->to, which is then on trial unless it is known good. */
es_err esi_change_version_run(struct esi_changeover *change);

/* Finds the conversions, makes the change or its dry run, and reports to the client. */
es_err esi_change_version_by_request(struct esi_version *to, const struct esi_release_request *request);

#endif
