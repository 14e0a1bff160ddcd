/* stores/postgres_session.h - a connection of libpq whose calls have deadlines, and wait without a thread.
 * Errors have a detail, without the password. Process only. */
#ifndef STORES_POSTGRES_SESSION_H
#define STORES_POSTGRES_SESSION_H

#include <libpq-fe.h>
#include <engset/term.h>

enum { ESI_PQ_PARAMETERS_MAX = 6 };

/* All zero at first. */
struct esi_pq_session {
    PGconn *connection;
    PGresult *result; /* of the last statement; it is valid until the next one */
};

/* ES_EINVAL: the URI is invalid. Call esi_pq_fini() also after an error. */
ES_CHECKED es_err esi_pq_connect(struct esi_pq_session *session, const char *uri, int64_t deadline_ns);
void esi_pq_fini(struct esi_pq_session *session);

/* Runs `sql` in one round trip. With parameters, they and the result are binary; without, `sql` may be
 * several statements, and the result is text. ES_EBUSY: it has had no effect. After other errors that is
 * unknown. */
ES_CHECKED es_err esi_pq_run(struct esi_pq_session *session, const char *sql, const es_bin *parameters,
                             int count, int64_t deadline_ns);

#endif
