/* sql/postgres/execute.h - runs one statement on PostgreSQL, as text or from the cache. */
#ifndef SQL_POSTGRES_EXECUTE_H
#define SQL_POSTGRES_EXECUTE_H

#include "sql/postgres/client.h"

/* Errors and callers as in sql/driver.h. */
ES_CHECKED es_err esi_pq_execute(struct esi_pq_client *c, const char *sql, struct esi_pq_parameters *p,
                                 int64_t deadline_ns, struct esi_sql_rows *rows);

/* Call it when the server has dropped all prepared statements. */
void esi_pq_note_deallocated(struct esi_pq_client *c);

/* Frees what the connection knows of its statements. It may run in a destructor. */
void esi_pq_statements_fini(struct esi_pq_client *c);

#endif
