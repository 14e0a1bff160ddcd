/* http/trial.h - counts the timeouts of routes against the version that runs them. The node counts crashes by itself,
 * but no kills: a version under which all requests time out would pass its trial. */
#ifndef HTTP_TRIAL_H
#define HTTP_TRIAL_H

#include "http/exchange.h"

/* Reports a request that began at `start_ns`, when es_release_version() was `version`. Does not wait. */
void esi_http_trial_timeout(const struct esi_http_site *site, es_atom version, int64_t start_ns);

/* That may spawn site->request with a version, an atom, in place of a request. The process then calls this. */
ES_NORETURN void esi_http_trial_main(const struct esi_http_site *site, es_atom version);

#endif
