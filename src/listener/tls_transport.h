/* listener/tls_transport.h - what a listener needs of libengset-tls. After the handshake that library only
 * converts bytes: it neither waits nor uses the descriptor. */
#ifndef LISTENER_TLS_TRANSPORT_H
#define LISTENER_TLS_TRANSPORT_H

#include <engset/tls.h>
#include "base/certificate_times.h"

/* Reads the socket. Returns as es_read(); ES_EEXIST: there are no data now. */
typedef int64_t esi_tls_source(void *context, void *buffer, size_t size);

struct esi_tls_transport {
    int64_t (*context)(const es_tls_options *options);
    es_err (*renew)(int64_t context, const es_tls_options *options); /* see tls/context.h */
    es_err (*accept)(int fd, int64_t context, int64_t deadline_ns, es_tls **out);
    /* Calls `source` at most once, and returns as that does. */
    int64_t (*decrypt)(es_tls *tls, void *buffer, size_t size, esi_tls_source *source, void *context);
    bool (*has_input)(const es_tls *tls);       /* decrypt() has work without new data */
    bool (*encrypt)(es_tls *tls, es_bin bytes); /* false: the connection is broken */
    void (*end)(es_tls *tls);                   /* announces that this side sends no more */
    /* Returns what the functions above have made for the socket. Valid until the next call. */
    es_bin (*take_output)(es_tls *tls);
    struct esi_certificate_times (*read_times)(int64_t context); /* see tls/expiry.h */
};

#endif
