/* cluster/service/mistyped.h - warns of a setting whose key is nearly one that a service or a listener reads. */
#ifndef CLUSTER_SERVICE_MISTYPED_H
#define CLUSTER_SERVICE_MISTYPED_H

#include <engset/term.h>

/* `key` is not set in `application`, which may be NULL. Logs a warning if a key is set that differs by one typing
 * error, or lacks the unit. It never shows a value. `readers` begins the warning: "services do". Process only. */
void esi_setting_warn_if_mistyped(const char *readers, const char *application, es_atom key);

#endif
