/* prepared.c - the rules for texts, parameters and errors of prepared statements. Each errs towards not
 * preparing. */
#include "sql/postgres/prepared.h"

#include "sql/statement.h"

enum { FIRST_USER_OID = 16384 }; /* such a type can be dropped, or lose its name to another */

/* The server evaluates a literal such as 'today' when it parses the statement. */
static bool text_may_name_present(const char *sql)
{
    static const char *const words[] = {"now", "today", "tomorrow", "yesterday"};
    const char *quote = strchr(sql, '\'');
    for (size_t i = 0; quote && i < sizeof words / sizeof *words; i++) {
        for (const char *at = quote; (at = strcasestr(at, words[i])); at++) {
            if (at[strlen(words[i])] != '(')
                return true;
        }
    }
    return false;
}

/* The parameter lies between `begin` and `end`. */
static bool parameter_is_cast(const char *sql, const char *begin, const char *end)
{
    static const char cast[] = "CAST(";
    const size_t length = sizeof cast - 1;
    if (strncmp(end, "::", 2) == 0)
        return true;
    return (size_t)(begin - sql) >= length && strncasecmp(begin - length, cast, length) == 0 &&
           esi_sql_skip_word(&end, "AS");
}

/* Finds the parameters that have a cast wherever they occur. False: a `$` is none, as in a dollar quote; or
 * another parameter is repeated, so that its stale type would reach further expressions. */
static bool text_find_casts(const char *sql, uint32_t *casts)
{
    uint32_t seen = 0, repeated = 0;
    *casts = UINT32_MAX;
    for (const char *at = sql; (at = strchr(at, '$')); at++) {
        char *end;
        const long number = strtol(at + 1, &end, 10);
        if (number < 1 || number > ESI_PQ_PREPARED_PARAMETERS_MAX)
            return false;
        const uint32_t bit = UINT32_C(1) << (number - 1);
        if (!parameter_is_cast(sql, at, end))
            *casts &= ~bit;
        repeated |= seen & bit;
        seen |= bit;
    }
    return (repeated & ~*casts) == 0;
}

static bool value_is_safe_as(const struct esi_sql_value *value, Oid type)
{
    switch (value->type) {
    case ESI_SQL_NULL:
    case ESI_SQL_BLOB:
        return true;
    case ESI_SQL_BOOL:
        return type == ESI_PQ_BOOL;
    case ESI_SQL_INTEGER:
        if (type == ESI_PQ_INT2)
            return value->integer >= INT16_MIN && value->integer <= INT16_MAX;
        if (type == ESI_PQ_INT4)
            return value->integer >= INT32_MIN && value->integer <= INT32_MAX;
        return type == ESI_PQ_INT8;
    default:
        return false;
    }
}

bool esi_pq_prepared_accepts(const struct esi_pq_prepared *prepared,
                             const struct esi_pq_parameters *parameters)
{
    if (parameters->count != prepared->count)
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

/* It assumes the most favourable types. */
bool esi_pq_prepared_plan(struct esi_pq_prepared *prepared, const char *sql,
                          const struct esi_pq_parameters *parameters)
{
    if (parameters->count > ESI_PQ_PREPARED_PARAMETERS_MAX || text_may_name_present(sql))
        return false;
    prepared->count = parameters->count;
    prepared->blobs = 0;
    for (int i = 0; i < parameters->count; i++) {
        prepared->blobs |= (uint32_t)(parameters->values[i].type == ESI_SQL_BLOB) << i;
        prepared->types[i] = parameters->values[i].type == ESI_SQL_BOOL ? ESI_PQ_BOOL : ESI_PQ_INT8;
    }
    return text_find_casts(sql, &prepared->casts) && esi_pq_prepared_accepts(prepared, parameters);
}

/* An error inside a function or a trigger has a context. Only the analysis of our own statement gives a position. */
bool esi_pq_prepared_is_stale(const PGresult *error)
{
    const char *state = PQresultErrorField(error, PG_DIAG_SQLSTATE);
    const char *function = PQresultErrorField(error, PG_DIAG_SOURCE_FUNCTION);
    if (!state || !function || PQresultErrorField(error, PG_DIAG_CONTEXT))
        return false;
    if (strcmp(function, "RevalidateCachedQuery") == 0 || strcmp(function, "FetchPreparedStatement") == 0)
        return true;
    return strncmp(state, "42", 2) == 0 && PQresultErrorField(error, PG_DIAG_STATEMENT_POSITION);
}
