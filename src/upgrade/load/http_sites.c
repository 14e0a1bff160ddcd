/* http_sites.c - finds each ES_HTTP() of a version by the two parts that the macro defines. */
#include "upgrade/load/http_sites.h"

#include <engset/http.h>
#include <stdio.h>
#include <string.h>
#include "behaviour/retry.h"
#include "supervise/application.h"

ES_ATOMS(request_ms, client_ms, body_bytes_max);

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

static es_err limit_check(const es_application *application, es_atom key, int64_t min)
{
    struct esi_setting setting;
    int64_t number;
    ESI_RETRY(esi_application_read_in(application, application->name, key, &setting));
    const bool is_set = !es_is_none(setting.value) && !es_is(setting.value, es_am_undefined);
    const bool is_valid = es_get_int64(setting.value, &number) && number >= min && number <= INT32_MAX;
    es_drop(setting.owner);
    if (!is_set || is_valid)
        return ES_OK;
    return es_fail(ES_EINVAL, "%s.%s must be an integer from %lld to %d", application->name,
                   es_atom_text(key), (long long)min, INT32_MAX);
}

/* The keys and their ranges are those of http/settings.c, which is in another library. */
es_err esi_http_sites_check_settings(const struct esi_version *version)
{
    for (size_t i = 0; i < version->part_count; i++) {
        const struct esi_http_site *site = site_of(version, version->parts[i]);
        if (!site || !site->spec->reads_settings)
            continue;
        es_err error = limit_check(version->application, request_ms, 1);
        if (error == ES_OK)
            error = limit_check(version->application, client_ms, 1);
        if (error == ES_OK)
            error = limit_check(version->application, body_bytes_max, 0);
        return error;
    }
    return ES_OK;
}
