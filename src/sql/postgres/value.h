/* sql/postgres/value.h - parameters and rows in the forms of libpq. Values travel as text, and the server infers the type
 * of each parameter. Only a blob is binary. Process only. */
#ifndef SQL_POSTGRES_VALUE_H
#define SQL_POSTGRES_VALUE_H

#include <libpq-fe.h>
#include "sql/postgres/types.h"
#include "sql/rows.h"

struct esi_pq_parameters {
    int count;
    struct esi_sql_value *values; /* one block of es_alloc() has all six arrays */
    char **texts;
    Oid *types;
    int *sizes, *formats;
    char (*short_texts)[ESI_SQL_TIME_BYTES];
};

/* `list` is valid, and outlives `p`. */
void esi_pq_parameters_init(struct esi_pq_parameters *p, es_term list);
void esi_pq_parameters_fini(struct esi_pq_parameters *p);

/* Adds a row of `result`. Returns what it counts for in the limit; meter.c has the same rule. */
size_t esi_pq_row_add(struct esi_sql_rows *rows, PGresult *result, int row);

#endif
