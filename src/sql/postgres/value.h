/* sql/postgres/value.h - parameters and rows in the forms of libpq. Values travel as text, and only a
 * blob is binary. Process only. */
#ifndef SQL_POSTGRES_VALUE_H
#define SQL_POSTGRES_VALUE_H

#include <libpq-fe.h>
#include "sql/postgres/types.h"
#include "sql/rows.h"

struct esi_pq_parameters {
    int count;
    struct esi_sql_value *values; /* one block of es_alloc() has all six arrays */
    char **texts;
    Oid *types; /* those that we declare; 0: the server infers it */
    int *sizes, *formats;
    char (*short_texts)[ESI_SQL_TIME_BYTES];
};

/* `list` is valid, and outlives `p`. */
void esi_pq_parameters_init(struct esi_pq_parameters *p, es_term list);
void esi_pq_parameters_fini(struct esi_pq_parameters *p);

/* A prepared statement keeps the `type` of a parameter after its column has got another. Returns whether the
 * value would then still arrive unchanged, or cause an error that shows the statement to be stale. */
bool esi_pq_parameter_is_safe_as(const struct esi_pq_parameters *p, int index, Oid type, bool may_write);

/* The esi_sql_column_namer of a PGresult. */
const char *esi_pq_column_name(void *result, int column);

/* Adds a row of `result`. Returns what it counts for in the limit; meter.c has the same rule. */
size_t esi_pq_row_add(struct esi_sql_rows *rows, PGresult *result, int row);

#endif
