/* sql/postgres/client.h - a connection of the driver for PostgreSQL, and the reading of its results. It waits
 * without a thread, and cancels a statement at its deadline. Errors and callers as in sql/driver.h. */
#ifndef SQL_POSTGRES_CLIENT_H
#define SQL_POSTGRES_CLIENT_H

#include "sql/driver.h"
#include "sql/postgres/pipeline.h"
#include "sql/postgres/prepared.h"
#include "sql/postgres/tap.h"

struct esi_pq_client {
    struct esi_sql_connection common;
    struct esi_pq_session session;
    struct esi_pq_tap tap;
    bool is_stale; /* the last error says that a prepared statement has not run */

    /* For execute.c. */
    bool may_prepare;
    bool has_own_plan_mode; /* the user has set plan_cache_mode */
    bool has_path_check;    /* on the server, when the path was last read */
    bool must_read_path;    /* the server may have analysed or dropped a statement since the last time */
    struct esi_pq_prepared prepared[ESI_SQL_CACHE_SLOTS];
};

/* Reads all results of a statement. `is_sent` is what libpq has returned for it. If `rows` is NULL, the
 * session holds the last result that has succeeded. */
ES_CHECKED es_err esi_pq_client_receive(struct esi_pq_client *c, bool is_sent, int64_t deadline_ns,
                                        struct esi_sql_rows *rows);

/* Reads the rest of a pipeline. The commit comes at its end, and may fail. `error` is that of the statements
 * so far. */
ES_CHECKED es_err esi_pq_client_end_pipeline(struct esi_pq_client *c, es_err error, int64_t deadline_ns);

#endif
