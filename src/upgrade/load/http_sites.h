/* upgrade/load/http_sites.h - recognizes the processes of ES_HTTP() in a loaded version, and checks its settings.
 * Call from: the release handler. */
#ifndef UPGRADE_LOAD_HTTP_SITES_H
#define UPGRADE_LOAD_HTTP_SITES_H

#include "upgrade/load/version.h"

bool esi_is_http_request(const void *function);
bool esi_is_http_connection(const void *function);

/* Checks the settings of .reads_settings, as a start does. Otherwise each connection would fail after
 * the switch. ES_EINVAL. */
es_err esi_http_sites_check_settings(const struct esi_version *version);

#endif
