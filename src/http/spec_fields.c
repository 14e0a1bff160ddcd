/* spec_fields.c - what a change of version does about each field of es_http_spec. */
#include "http/spec_fields.h"

#include <engset/http.h>

#define FIELD ESI_SPEC_FIELD

/* clang-format off */
const struct esi_spec_field esi_http_spec_fields[] = {
    FIELD(es_http_spec, listener,                    BYTES,     ELSEWHERE),
    FIELD(es_http_spec, routes,                      POINTER,   LIVE),
    FIELD(es_http_spec, before,                      POINTER,   LIVE),
    FIELD(es_http_spec, after,                       POINTER,   LIVE),
    FIELD(es_http_spec, probe,                       POINTER,   LIVE),
    FIELD(es_http_spec, request_ms,                  NUMBER,    LIVE),
    FIELD(es_http_spec, client_ms,                   NUMBER,    LIVE),
    FIELD(es_http_spec, ping_ms,                     NUMBER,    FOR_NEW),
    FIELD(es_http_spec, body_bytes_max,              NUMBER,    LIVE),
    FIELD(es_http_spec, message_bytes_max,           NUMBER,    FOR_NEW),
    FIELD(es_http_spec, memory_limit_bytes,          NUMBER,    LIVE),
    FIELD(es_http_spec, stack_size_bytes,            NUMBER,    LIVE),
    FIELD(es_http_spec, origins,                     STRING,    LIVE),
    FIELD(es_http_spec, has_json_errors,             NUMBER,    LIVE),
    FIELD(es_http_spec, has_access_log,              NUMBER,    LIVE),
    FIELD(es_http_spec, keep_alive_ms,               NUMBER,    LIVE),
    FIELD(es_http_spec, trusted_proxies,             STRING,    LIVE),
    FIELD(es_http_spec, grace_ms,                    NUMBER,    LIVE),
    FIELD(es_http_spec, late_max,                    NUMBER,    LIVE),
    FIELD(es_http_spec, cleanup,                     POINTER,   LIVE),
    {0},
};
/* clang-format on */
