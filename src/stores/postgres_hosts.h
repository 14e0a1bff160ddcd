/* stores/postgres_hosts.h - connects to the first server of a URI that suits its target_session_attrs.
 * Process only. */
#ifndef STORES_POSTGRES_HOSTS_H
#define STORES_POSTGRES_HOSTS_H

#include "stores/postgres_session.h"

struct esi_pq_login {
    const char *uri;
    int64_t timeout_ms; /* for each address of each host, unless the URI has connect_timeout */
    int64_t
        deadline_ns; /* each host gets at most an equal share of the time until then; ES_INFINITY: no limit */
    int64_t needed_ns;    /* a query waits until then, so slow hosts are skipped at first; 0: none waits */
    bool can_use_replica; /* prefer-standby applies, and errors say how to permit a replica */
};

/* The detail has the error of each address, without the password. ES_EINVAL: the URI is invalid. Call
 * esi_pq_fini() also after an error. */
ES_CHECKED es_err esi_pq_connect(struct esi_pq_session *session, const struct esi_pq_login *login);

#endif
