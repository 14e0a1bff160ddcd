/* code/starts.h - which versions have completed a start in the release folder. Process only. */
#ifndef CODE_STARTS_H
#define CODE_STARTS_H

#include "code/version.h"

/* False also if the file is missing, cannot be read or has another format. */
bool esi_starts_has(const struct esi_version *version);

/* Logs a warning if the file cannot be written. */
void esi_starts_add(const struct esi_version *version);

#endif
