/* sql/postgres/tap.h - shows a meter what libpq reads from a connection, and stops libpq at a limit.
 * Process only. */
#ifndef SQL_POSTGRES_TAP_H
#define SQL_POSTGRES_TAP_H

#include <libpq-fe.h>
#include "sql/postgres/meter.h"

/* All zero at first. */
struct esi_pq_tap {
    bool is_attached;
    int fd;
    const void *ssl;  /* NULL: the connection is not encrypted */
    size_t bytes_max; /* for the meter; 0: no limit */
    struct esi_pq_meter meter;
};

/* Call it before each use of the tap's connection, also before the login. The process exits with
 * `system_limit` if there is no memory. */
void esi_pq_tap_select(struct esi_pq_tap *tap);

/* Call it between two statements. It fails if libpq is linked statically, or encrypts without OpenSSL. */
void esi_pq_tap_attach(struct esi_pq_tap *tap, PGconn *connection);

void esi_pq_tap_fini(struct esi_pq_tap *tap);

/* If so, libpq gets no further input, and the connection is of no use. */
static inline bool esi_pq_tap_is_over_limit(const struct esi_pq_tap *tap)
{
    return tap->bytes_max && tap->meter.bytes > tap->bytes_max;
}

#endif
