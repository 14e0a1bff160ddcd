/* upgrade/release/starts.h - which versions have completed a start in the release folder. Process only. */
#ifndef UPGRADE_RELEASE_STARTS_H
#define UPGRADE_RELEASE_STARTS_H

#include "upgrade/load/version.h"

/* Returns true if `version` has completed a start. False also if the file is missing, cannot be read or has
 * another format. */
bool esi_starts_has(const struct esi_version *version);

/* Records a completed start. Logs a warning if the file cannot be written. */
void esi_starts_add(const struct esi_version *version);

#endif
