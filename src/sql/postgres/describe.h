/* sql/postgres/describe.h - asks the server about a statement before it runs: the types of its parameters,
 * and its columns. Errors and callers as in sql/driver.h. */
#ifndef SQL_POSTGRES_DESCRIBE_H
#define SQL_POSTGRES_DESCRIBE_H

#include "sql/postgres/client.h"

/* One run of a statement. */
struct esi_pq_query {
    struct esi_pq_client *client;
    struct esi_pq_statement *statement; /* its `types` have the count of `parameters` */
    const char *sql;
    struct esi_pq_parameters *parameters;
    int64_t deadline_ns;
    struct esi_sql_rows *rows;
};

/* Lets the server parse the text under `name`, with the declared types of the parameters. The session then
 * holds the description. The errors are those that running the text would have. */
ES_CHECKED es_err esi_pq_parse(const struct esi_pq_query *query, const char *name);

/* Rejects a query whose result would be wrong, and declares the types that keep the meaning of its
 * parameters. It asks the server only if it must, and the statement remembers the answer. */
ES_CHECKED es_err esi_pq_check(const struct esi_pq_query *query);

/* Lets the next esi_pq_check() ask the server again. */
void esi_pq_forget_description(const struct esi_pq_query *query);

/* Returns the `error` of a query that has run. If a declared type has caused it, the detail has a remedy. */
es_err esi_pq_explain(const struct esi_pq_query *query, es_err error);

#endif
