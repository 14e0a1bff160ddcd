/* upgrade/load/http_sites.h - recognizes the processes of ES_HTTP() in a loaded version, by their function.
 * Call from: the release handler. */
#ifndef UPGRADE_LOAD_HTTP_SITES_H
#define UPGRADE_LOAD_HTTP_SITES_H

#include <stdbool.h>

bool esi_is_http_request(const void *function);
bool esi_is_http_connection(const void *function);

#endif
