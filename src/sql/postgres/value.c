/* value.c - converts between terms and the texts of PostgreSQL. */
#include "sql/postgres/value.h"

#include "sql/driver.h"

enum { OID_OID = 26, JSON_OID = 114, FLOAT4_OID = 700, FLOAT8_OID = 701 };
enum { TIMESTAMP_OID = 1114, TIMESTAMPTZ_OID = 1184, NUMERIC_OID = 1700, JSONB_OID = 3802 };
enum { BINARY_FORMAT = 1 };

/* ---- results ---- */

static enum esi_sql_type column_type(const PGresult *result, int column)
{
    switch (PQftype(result, column)) {
    case ESI_PQ_BOOL:
        return ESI_SQL_BOOL;
    case ESI_PQ_BYTEA:
        return ESI_SQL_BLOB;
    case ESI_PQ_INT2:
    case ESI_PQ_INT4:
    case ESI_PQ_INT8:
    case OID_OID:
        return ESI_SQL_INTEGER;
    case FLOAT4_OID:
    case FLOAT8_OID:
        return ESI_SQL_FLOAT;
    case NUMERIC_OID:
        return ESI_SQL_DECIMAL;
    case TIMESTAMP_OID:
    case TIMESTAMPTZ_OID:
        return ESI_SQL_TIME;
    case JSON_OID:
    case JSONB_OID:
        return ESI_SQL_JSON;
    default:
        return ESI_SQL_TEXT;
    }
}

static void bytes_free(void *bytes)
{
    PQfreemem(bytes);
}

static void blob_build(es_builder *builder, const char *text)
{
    size_t size;
    unsigned char *bytes = PQunescapeBytea((const unsigned char *)text, &size);
    if (!bytes)
        es_exit(es_am_system_limit);
    es_defer(bytes_free, bytes);
    es_build(builder, ES_SQL_BLOB(es_bytes(bytes, size)));
}

/* Returns what the value counts for; a byte of a blob has two digits. The sum of integers is a numeric here, and an
 * integer in SQLite. So a computed numeric without a point is an integer. */
static size_t value_add(struct esi_sql_rows *rows, const PGresult *result, int row, int column)
{
    const char *text = PQgetvalue(result, row, column);
    const size_t length = (size_t)PQgetlength(result, row, column);
    const enum esi_sql_type type = column_type(result, column);
    const bool may_be_integer =
        type == ESI_SQL_INTEGER || (type == ESI_SQL_DECIMAL && PQftable(result, column) == InvalidOid);
    int64_t integer;
    if (may_be_integer && esi_sql_integer_parse(text, &integer))
        esi_sql_rows_add_integer(rows, integer);
    else if (PQgetisnull(result, row, column))
        esi_sql_rows_add_atom(rows, es_lend(ES_SQL_NULL));
    else if (type == ESI_SQL_BOOL)
        esi_sql_rows_add_atom(rows, es_lend(*text == 't' ? es_am_true : es_am_false));
    else if (type == ESI_SQL_BLOB)
        blob_build(esi_sql_rows_add_other(rows), text);
    else
        esi_sql_value_build(esi_sql_rows_add_other(rows), type, es_bytes(text, length));
    return ESI_SQL_VALUE_BYTES + (type == ESI_SQL_BLOB ? length / 2 : length);
}

static const char *column_name(void *result, int column)
{
    return PQfname(result, column);
}

size_t esi_pq_row_add(struct esi_sql_rows *rows, PGresult *result, int row)
{
    const int count = PQnfields(result);
    size_t bytes = 0;
    if (count == 0) {
        esi_sql_rows_add_integer(rows, 0);
        return ESI_SQL_VALUE_BYTES;
    }
    if (rows->column_count == 0)
        esi_sql_rows_set_columns(rows, count, column_name, result);
    if (row == 0)
        esi_sql_rows_reserve(rows, (size_t)PQntuples(result) * (size_t)count);
    for (int column = 0; column < count; column++)
        bytes += value_add(rows, result, row, column);
    return bytes;
}

/* ---- parameters ---- */

/* Returns `text` for a short value, NULL for null, and otherwise a string for es_free(). */
static char *parameter_text(es_term term, const struct esi_sql_value *value, char text[ESI_SQL_TIME_BYTES])
{
    if (value->type == ESI_SQL_NULL)
        return NULL;
    if (value->type == ESI_SQL_DECIMAL)
        return esi_sql_decimal_normalize(value->bytes);
    if (value->type == ESI_SQL_TEXT || value->type == ESI_SQL_BLOB || value->type == ESI_SQL_JSON)
        return esi_sql_string(value->bytes);
    if (value->type == ESI_SQL_TIME)
        esi_sql_time_print(value->integer, ' ', "+00", text);
    else if (value->type == ESI_SQL_INTEGER)
        esi_sql_integer_print(value->integer, text);
    else
        es_print(text, ESI_SQL_TIME_BYTES, term);
    return text;
}

void esi_pq_parameters_init(struct esi_pq_parameters *p, es_term list)
{
    const size_t count = (size_t)es_list_length(list);
    *p = (struct esi_pq_parameters){.count = (int)count};
    p->values = es_alloc(count * (sizeof *p->values + sizeof *p->texts + sizeof *p->types +
                                  2 * sizeof *p->sizes + sizeof *p->short_texts));
    p->texts = (char **)(p->values + count);
    p->types = (Oid *)(p->texts + count);
    p->sizes = (int *)(p->types + count);
    p->formats = p->sizes + count;
    p->short_texts = (void *)(p->formats + count);
    es_term term;
    for (size_t i = 0; es_get_cons(list, &term, &list); i++) {
        struct esi_sql_value *value = &p->values[i];
        es_must(esi_sql_value_read(term, value));
        p->texts[i] = parameter_text(term, value, p->short_texts[i]);
        if (value->type == ESI_SQL_BLOB) {
            p->types[i] = ESI_PQ_BYTEA;
            p->sizes[i] = value->bytes.size < INT32_MAX ? (int)value->bytes.size : -1; /* libpq rejects -1 */
            p->formats[i] = BINARY_FORMAT;
        }
    }
}

void esi_pq_parameters_fini(struct esi_pq_parameters *p)
{
    for (int i = 0; i < p->count; i++) {
        if (p->texts[i] != p->short_texts[i])
            es_free(p->texts[i]);
    }
    es_free(p->values);
}
