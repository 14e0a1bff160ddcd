/* column.c - reads a column of a row as a value of C. */
#include <math.h>
#include "sql/value.h"

ES_ATOMS(sql_column, neg_infinity);
ES_ATOM(not_a_number, "nan");

static ES_NORETURN void column_reject(const char *name, const char *cause)
{
    es_exit(ES_TUPLE(es_am_badarg, ES_TUPLE(sql_column, name, cause)));
}

static struct esi_sql_value column_read(es_term row, const char *name)
{
    struct esi_sql_value value = {.type = ESI_SQL_FLOAT};
    es_term term;
    if (!es_is_map(row))
        column_reject(name, "this is not a row: pass an element of the list of rows");
    if (!es_match(row, ES_MAP(name, &term)))
        column_reject(name, "the row has no such column");
    if (es_is(term, not_a_number))
        value.real = NAN;
    else if (es_is(term, es_am_infinity) || es_is(term, neg_infinity))
        value.real = es_is(term, neg_infinity) ? -INFINITY : INFINITY;
    else if (es_match(term, ES_SQL_DECIMAL(&value.bytes))) /* it may be NaN, unlike a parameter */
        value.type = ESI_SQL_DECIMAL;
    else if (esi_sql_value_read(term, &value) != ES_OK)
        column_reject(name, "it is not a value type of engset/sql.h");
    return value;
}

char *es_sql_string(es_term row, const char *name)
{
    const struct esi_sql_value value = column_read(row, name);
    char text[ESI_SQL_TIME_BYTES];
    switch (value.type) {
    case ESI_SQL_NULL:
        return NULL;
    case ESI_SQL_BLOB:
        column_reject(name, "it is a blob: match it with ES_SQL_BLOB()");
    case ESI_SQL_TEXT:
    case ESI_SQL_DECIMAL:
    case ESI_SQL_JSON:
        return esi_sql_string(value.bytes);
    case ESI_SQL_TIME:
        esi_sql_time_print(value.integer, 'T', "Z", text);
        break;
    default:
        es_print(text, sizeof text, es_map_get(row, es_lend(name)));
    }
    return esi_sql_string(esi_sql_bytes(text));
}

int64_t es_sql_int(es_term row, const char *name, int64_t if_null)
{
    struct esi_sql_value value = column_read(row, name);
    if (value.type == ESI_SQL_NULL)
        return if_null;
    if (value.type == ESI_SQL_INTEGER || value.type == ESI_SQL_BOOL || value.type == ESI_SQL_TIME)
        return value.integer;
    char *text = esi_sql_string(value.bytes);
    if (value.type != ESI_SQL_DECIMAL || !esi_sql_integer_parse(text, &value.integer))
        column_reject(name, "it is not an integer");
    es_free(text);
    return value.integer;
}

double es_sql_double(es_term row, const char *name, double if_null)
{
    struct esi_sql_value value = column_read(row, name);
    if (value.type == ESI_SQL_NULL)
        return if_null;
    if (value.type == ESI_SQL_INTEGER)
        return (double)value.integer;
    if (value.type == ESI_SQL_FLOAT)
        return value.real;
    char *text = esi_sql_string(value.bytes);
    if (value.type != ESI_SQL_DECIMAL || !esi_sql_float_parse(text, &value.real))
        column_reject(name, "it is not a number");
    es_free(text);
    return value.real;
}
