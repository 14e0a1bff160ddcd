/* connection.h - the server that the listener starts for each client, and its limits. */
#ifndef CONNECTION_H
#define CONNECTION_H

#include <engset.h>

extern const es_behaviour connection_server;

enum {
    REQUEST_MEMORY_BYTES = 256 << 20, /* the limit of a request's process, and so of an answer */
    LINGER_MS = 2000,                 /* how long a connection that ends waits for its client */
};

struct limits {
    int64_t request_ms;     /* for a route, with its queries */
    int64_t client_ms;      /* for a client: to send the headers, to send the body, and to take the answer */
    int64_t body_bytes_max; /* of a request */
};

/* Reads the settings of these names. If one is wrong, the caller exits with {bad_setting, Text}. */
struct limits limits_read(void);

#endif
