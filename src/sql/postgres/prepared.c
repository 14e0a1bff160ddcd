/* prepared.c - the rules for parameters and errors of prepared statements. Each errs towards not preparing. */
#include "sql/postgres/prepared.h"

enum { FIRST_USER_OID = 16384 }; /* such a type can be dropped, or lose its name to another */

#define PARAMETER_CONTEXT "unnamed portal parameter $"

/* Each numeric type holds a small integer exactly. NULL is unsafe: it keeps its old type, to which the server
 * may then convert the values beside it. */
static bool value_is_safe_as(const struct esi_sql_value *value, Oid type)
{
    switch (value->type) {
    case ESI_SQL_BLOB:
        return true;
    case ESI_SQL_BOOL:
        return type == ESI_PQ_BOOL;
    case ESI_SQL_INTEGER:
        if (type != ESI_PQ_INT2 && type != ESI_PQ_INT4 && type != ESI_PQ_INT8)
            return false;
        return value->integer >= INT16_MIN && value->integer <= INT16_MAX;
    default:
        return false;
    }
}

bool esi_pq_prepared_accepts(const struct esi_pq_prepared *prepared,
                             const struct esi_pq_parameters *parameters)
{
    if (!prepared->is_stable || parameters->count != prepared->count)
        return false;
    for (int i = 0; i < parameters->count; i++) {
        const bool was_blob = prepared->blobs >> i & 1, is_cast = prepared->casts >> i & 1;
        if (prepared->types[i] >= FIRST_USER_OID)
            return false;
        if (was_blob != (parameters->values[i].type == ESI_SQL_BLOB))
            return false;
        if (!is_cast && !value_is_safe_as(&parameters->values[i], prepared->types[i]))
            return false;
    }
    return true;
}

void esi_pq_prepared_plan(struct esi_pq_prepared *prepared, const char *sql,
                          const struct esi_pq_parameters *parameters)
{
    prepared->runs_left = 0;
    prepared->is_stable = esi_pq_text_is_stable(sql, parameters->count, &prepared->casts);
    if (!prepared->is_stable)
        return;
    prepared->count = parameters->count;
    prepared->blobs = 0;
    for (int i = 0; i < parameters->count; i++) {
        prepared->blobs |= (uint32_t)(parameters->values[i].type == ESI_SQL_BLOB) << i;
        prepared->types[i] = parameters->values[i].type == ESI_SQL_BOOL ? ESI_PQ_BOOL : ESI_PQ_INT8;
    }
}

/* An error inside a function or a trigger has a context. Only the analysis of our own statement gives a
 * position. The server reads the parameters before it analyses a statement again, so their error may hide
 * that of the text. */
bool esi_pq_prepared_is_stale(const PGresult *error)
{
    const char *state = PQresultErrorField(error, PG_DIAG_SQLSTATE);
    const char *function = PQresultErrorField(error, PG_DIAG_SOURCE_FUNCTION);
    const char *context = PQresultErrorField(error, PG_DIAG_CONTEXT);
    if (!state || !function)
        return false;
    if (context)
        return strncmp(context, PARAMETER_CONTEXT, strlen(PARAMETER_CONTEXT)) == 0;
    if (strcmp(function, "RevalidateCachedQuery") == 0 || strcmp(function, "FetchPreparedStatement") == 0)
        return true;
    return strncmp(state, "42", 2) == 0 && PQresultErrorField(error, PG_DIAG_STATEMENT_POSITION);
}
