/* upgrade/plan/settings.h - shows each process the default settings of the version whose code it runs. */
#ifndef UPGRADE_PLAN_SETTINGS_H
#define UPGRADE_PLAN_SETTINGS_H

#include "upgrade/load/version.h"

/* Sets the hooks of supervise/application.h. */
void esi_settings_register(void);

/* The version for which processes prepare from now on; NULL: none. The release handler. */
void esi_settings_set_next(const struct esi_version *version);

#endif
