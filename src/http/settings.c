/* settings.c - reads the settings that replace the limits of an ES_HTTP(). */
#include "http/settings.h"

enum { CLIENT_MS = 30000, BODY_BYTES_MAX = 1 << 20 };

static int64_t limit_read(const char *reader, const char *name, const char *key, int64_t min,
                          int64_t otherwise)
{
    es_term value = es_none();
    const es_err error = esi_setting_find(reader, name, key, &value);
    es_drop(value);
    return error == ES_ENOTFOUND ? otherwise : es_setting_int(name, key, min, INT32_MAX);
}

struct esi_http_limits esi_http_limits_read(const es_http_spec *spec, const char *reader)
{
    const es_atom application = spec->reads_settings ? es_application_of(es_self()) : (es_atom){0};
    const char *name = application.w ? es_atom_text(application) : NULL;
    const int64_t body_bytes_max =
        spec->body_bytes_max > INT64_MAX ? INT64_MAX : (int64_t)spec->body_bytes_max;
    return (struct esi_http_limits){
        .request_ms =
            limit_read(reader, name, "request_ms", 1, spec->request_ms ?: ESI_HTTP_DEFAULT_REQUEST_MS),
        .client_ms = limit_read(reader, name, "client_ms", 1, spec->client_ms ?: CLIENT_MS),
        .body_bytes_max =
            (size_t)limit_read(reader, name, "body_bytes_max", 0, body_bytes_max ?: BODY_BYTES_MAX),
    };
}
