/* listener/http_hooks.h - what the listener and an upgrade need of libengset-http, which they do not link.
 *
 * The library registers its table in each ES_HTTP() when the module is loaded. No global variable points to
 * it, so it may be unloaded with its last module, and each module may have a copy of its own. */
#ifndef LISTENER_HTTP_HOOKS_H
#define LISTENER_HTTP_HOOKS_H

#include <engset/http.h>
#include "base/spec_field.h"

/* An integer that an ES_HTTP() takes from the application's settings. */
struct esi_http_setting {
    const es_atom *key;
    int64_t min, max;
};

struct esi_http_hooks {
    /* Of es_http_spec. No field needs a restart: an upgrade would remember such a field by its address, which differs
     * between two copies of the library. */
    const struct esi_spec_field *spec_fields;
    const struct esi_http_setting *settings;
    size_t setting_count;
    /* True: the client of `connection` no longer waits for the response of `handler`. Otherwise it returns
     * after `timeout_ms`. Call from: another process. */
    bool (*has_responded)(es_pid connection, es_pid handler, int64_t timeout_ms);
};

/* Returns the ES_HTTP() whose connections run `server`, which must be a server. NULL: there is none. */
static inline const struct esi_http_site *esi_http_site_of(const es_behaviour *server)
{
    const struct esi_server_calls *calls = server->calls;
    _Static_assert(offsetof(struct esi_http_site, calls) == 0, "the calls of a site have its address");
    return calls->http ? server->calls : NULL;
}

#endif
