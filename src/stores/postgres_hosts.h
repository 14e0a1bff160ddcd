/* stores/postgres_hosts.h - connects to the first host of a URI that accepts writes. Process only. */
#ifndef STORES_POSTGRES_HOSTS_H
#define STORES_POSTGRES_HOSTS_H

#include "stores/postgres_session.h"

/* Each host gets `timeout_ms`, or the URI's connect_timeout, but at most an equal share of the time that is left
 * until `deadline_ns` (ES_INFINITY: no limit). The detail has the error of each, without the password.
 * ES_EINVAL: the URI is invalid. Call esi_pq_fini() also after an error. */
ES_CHECKED es_err esi_pq_connect(struct esi_pq_session *session, const char *uri, int64_t timeout_ms,
                                 int64_t deadline_ns);

#endif
