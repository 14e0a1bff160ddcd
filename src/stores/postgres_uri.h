/* stores/postgres_uri.h - turns a URI into the options of libpq for one host at a time. Process only. */
#ifndef STORES_POSTGRES_URI_H
#define STORES_POSTGRES_URI_H

#include "stores/postgres_session.h"

enum { ESI_PQ_OPTIONS_MAX = 128 };

/* The options that have an element for each host. */
enum { ESI_PQ_HOST, ESI_PQ_HOSTADDR, ESI_PQ_PORT, ESI_PQ_LISTS };

struct esi_pq_uri {
    /* The arguments of esi_pq_open(). The first ESI_PQ_LISTS values describe the selected host, and may be
     * NULL. */
    const char *keywords[ESI_PQ_OPTIONS_MAX], *values[ESI_PQ_OPTIONS_MAX];
    int host_count;
    int64_t timeout_ms; /* connect_timeout; 0: there is none */
    enum esi_pq_target target;
    bool is_balanced; /* load_balance_hosts=random */

    /* Private. */
    int count;
    char *lists[ESI_PQ_LISTS];
    bool is_split[ESI_PQ_LISTS];         /* a zero byte replaces each comma of the list */
    PQconninfoOption *given, *effective; /* by the URI; also by the environment and the service file */
    struct esi_pq_session lookup;
};

/* The caller owns `*out` until esi_pq_uri_free(), or until it exits. ES_EINVAL: the URI is invalid.
 * ES_ENOMEM. No detail quotes the URI. */
ES_CHECKED es_err esi_pq_uri_new(const char *text, struct esi_pq_uri **out);
void esi_pq_uri_free(struct esi_pq_uri *uri);

/* `index` is below `host_count`. */
void esi_pq_uri_select_host(struct esi_pq_uri *uri, int index);

#endif
