/* http_sites.c - finds each ES_HTTP() of a version by the two parts that the macro defines. */
#include "upgrade/load/http_sites.h"

#include <engset/http.h>
#include <stdio.h>
#include <string.h>
#include "upgrade/load/version.h"

enum { NAME_BYTES = 256 };

/* NULL: the part is no ES_HTTP(). Its specification is read only once it is known to be that of a listener. */
static const struct esi_http_site *site_of(const struct esi_version *version, const struct esi_part *part)
{
    char name[NAME_BYTES];
    if (part->kind != ESI_PART_SUPERVISOR)
        return NULL;
    snprintf(name, sizeof name, "%s_connection", part->name);
    const struct esi_part *connection = esi_version_part(version, ESI_PART_SERVER, name);
    if (!connection)
        return NULL;
    const struct esi_http_site *site = ((const es_behaviour *)connection->what)->calls;
    const es_listener_spec *listener = ((const es_behaviour *)part->what)->calls;
    if ((uintptr_t)listener - (uintptr_t)site != offsetof(struct esi_http_site, listener))
        return NULL;
    return strcmp(connection->state_name, "uintptr_t") == 0 ? site : NULL;
}

static bool function_is_of_site(const void *function, bool is_request)
{
    const struct esi_version *version = esi_version_at((uintptr_t)function);
    for (size_t i = 0; version && i < version->part_count; i++) {
        const struct esi_http_site *site = site_of(version, version->parts[i]);
        if (site && (uintptr_t)function == (uintptr_t)(is_request ? site->request : site->connection->main))
            return true;
    }
    return false;
}

bool esi_is_http_request(const void *function)
{
    return function_is_of_site(function, true);
}

bool esi_is_http_connection(const void *function)
{
    return function_is_of_site(function, false);
}
