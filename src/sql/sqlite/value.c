/* value.c - converts between terms and the values of SQLite. */
#include "sql/sqlite/value.h"

#include <math.h>

enum {
    FLOAT_DIGITS = 15, /* a double keeps each decimal that has so many */
    FLOAT_EXPONENT_MAX = 300,
};

#define FLOAT_INTEGER_LIMIT 0x1p53 /* a double keeps each integer below it */

/* ---- parameters ---- */

static es_err bind_result(int code)
{
    if (code == SQLITE_OK)
        return ES_OK;
    return es_fail(code == SQLITE_TOOBIG ? ES_ERANGE : ES_ENOMEM, "SQLite: %s", sqlite3_errstr(code));
}

/* `text` is normalized. */
static bool decimal_fits_float(const char *text)
{
    const char *first = text + strspn(text, "-0."), *end = text + strlen(text);
    if (end - text > FLOAT_EXPONENT_MAX)
        return false;
    while (end > first && end[-1] == '0')
        end--;
    const bool has_point = memchr(first, '.', (size_t)(end - first));
    return end - first - has_point <= FLOAT_DIGITS;
}

/* A column of this type makes each text into a number. So a decimal that no number holds is refused. */
static es_err decimal_bind(sqlite3_stmt *statement, int index, es_bin bytes)
{
    char *text = esi_sql_decimal_normalize(bytes);
    int64_t integer;
    double real;
    es_err error;
    if (esi_sql_integer_parse(text, &integer))
        error = bind_result(sqlite3_bind_int64(statement, index, integer));
    else if (decimal_fits_float(text) && esi_sql_float_parse(text, &real))
        error = bind_result(sqlite3_bind_double(statement, index, real));
    else
        error = es_fail(ES_ERANGE, "SQLite keeps only %d digits of a decimal", FLOAT_DIGITS);
    es_free(text);
    return error;
}

/* A time has the form of CURRENT_TIMESTAMP, so that the two compare as texts. */
static int value_bind(sqlite3_stmt *statement, int index, const struct esi_sql_value *value)
{
    const char *bytes = value->bytes.size ? (const char *)value->bytes.data : ""; /* NULL would be NULL */
    char text[ESI_SQL_TIME_BYTES];
    switch (value->type) {
    case ESI_SQL_NULL:
        return sqlite3_bind_null(statement, index);
    case ESI_SQL_BOOL:
    case ESI_SQL_INTEGER:
        return sqlite3_bind_int64(statement, index, value->integer);
    case ESI_SQL_FLOAT:
        return sqlite3_bind_double(statement, index, value->real);
    case ESI_SQL_BLOB:
        return sqlite3_bind_blob64(statement, index, bytes, value->bytes.size, SQLITE_STATIC);
    case ESI_SQL_TIME:
        esi_sql_time_print(value->integer, ' ', "", text);
        return sqlite3_bind_text(statement, index, text, -1, SQLITE_TRANSIENT);
    default:
        return sqlite3_bind_text64(statement, index, bytes, value->bytes.size, SQLITE_STATIC, SQLITE_UTF8);
    }
}

/* SQLite takes $2 for a name, and numbers the names in the order in which they occur. */
es_err esi_sqlite_bind(sqlite3_stmt *statement, es_term parameters)
{
    const int count = sqlite3_bind_parameter_count(statement);
    if (count != es_list_length(parameters))
        return es_fail(ES_EINVAL, "SQLite: the statement has %d parameters, and the query %lld", count,
                       (long long)es_list_length(parameters));
    es_err error = ES_OK;
    es_term term;
    for (int number = 1; error == ES_OK && es_get_cons(parameters, &term, &parameters); number++) {
        char name[1 + ESI_SQL_NUMBER_BYTES] = "$";
        esi_sql_integer_print(number, name + 1);
        const int index = sqlite3_bind_parameter_index(statement, name);
        if (index == 0)
            return es_fail(ES_EINVAL, "SQLite: the statement has no parameter %s", name);
        struct esi_sql_value value;
        es_must(esi_sql_value_read(term, &value));
        error = value.type == ESI_SQL_DECIMAL ? decimal_bind(statement, index, value.bytes)
                                              : bind_result(value_bind(statement, index, &value));
    }
    return error;
}

/* ---- results ---- */

static enum esi_sql_type column_type(sqlite3_stmt *statement, int column)
{
    static const struct {
        const char *prefix;
        enum esi_sql_type type;
    } types[] = {
        {"BOOL", ESI_SQL_BOOL},      {"DECIMAL", ESI_SQL_DECIMAL}, {"NUMERIC", ESI_SQL_DECIMAL},
        {"TIMESTAMP", ESI_SQL_TIME}, {"DATETIME", ESI_SQL_TIME},   {"JSON", ESI_SQL_JSON},
    };
    const char *declared = sqlite3_column_decltype(statement, column);
    for (size_t i = 0; declared && i < sizeof types / sizeof *types; i++)
        if (sqlite3_strnicmp(declared, types[i].prefix, (int)strlen(types[i].prefix)) == 0)
            return types[i].type;
    return ESI_SQL_TEXT;
}

/* In RETURNING, SQLite 3.40 gives each column the affinity of the table's first one: 2.0 comes as 2, or 2 as 2.0.
 * Returns the class in which the column stores the value ("Type Affinity" in the manual). */
static int column_storage(sqlite3_stmt *statement, int column, sqlite3_value *value)
{
    const int given = sqlite3_value_type(value);
    const char *declared = sqlite3_column_decltype(statement, column);
    if (!declared || sqlite3_stmt_readonly(statement) || (given != SQLITE_INTEGER && given != SQLITE_FLOAT))
        return given;
    if (sqlite3_strlike("%INT%", declared, 0) == 0 || column_type(statement, column) != ESI_SQL_TEXT) {
        const double real = sqlite3_value_double(value);
        const bool is_exact_integer = fabs(real) < FLOAT_INTEGER_LIMIT && real == (double)(int64_t)real;
        return is_exact_integer ? SQLITE_INTEGER : given;
    }
    const bool is_real = sqlite3_strlike("%REAL%", declared, 0) == 0 ||
                         sqlite3_strlike("%FLOA%", declared, 0) == 0 ||
                         sqlite3_strlike("%DOUB%", declared, 0) == 0;
    return is_real ? SQLITE_FLOAT : given;
}

/* The text of a float has 15 digits, which also drops the error of a sum such as 0.1 + 0.2 from a decimal. JSON
 * needs all digits. */
static void value_build(es_builder *builder, enum esi_sql_type type, int stored, sqlite3_value *value)
{
    const bool is_spelled = type == ESI_SQL_DECIMAL || type == ESI_SQL_JSON;
    const double real = stored == SQLITE_FLOAT ? sqlite3_value_double(value) : 0;
    char text[ESI_SQL_NUMBER_BYTES];
    if (stored == SQLITE_NULL) {
        es_build(builder, ES_SQL_NULL);
    } else if (stored == SQLITE_INTEGER && type == ESI_SQL_BOOL) {
        es_build(builder, (bool)sqlite3_value_int64(value));
    } else if (stored == SQLITE_INTEGER && !is_spelled) {
        es_build(builder, (int64_t)sqlite3_value_int64(value));
    } else if (stored == SQLITE_INTEGER) {
        snprintf(text, sizeof text, "%lld", sqlite3_value_int64(value));
        esi_sql_value_build(builder, type, esi_sql_bytes(text));
    } else if (stored == SQLITE_FLOAT && (!is_spelled || !isfinite(real))) {
        esi_sql_float_build(builder, real);
    } else if (stored == SQLITE_FLOAT && type == ESI_SQL_JSON) {
        es_print(text, sizeof text, es_lend(real));
        es_build(builder, ES_SQL_JSON(text));
    } else {
        const void *bytes = stored == SQLITE_BLOB ? sqlite3_value_blob(value) : sqlite3_value_text(value);
        if (!bytes && stored != SQLITE_BLOB)
            es_exit(es_am_system_limit);
        esi_sql_value_build(builder, stored == SQLITE_BLOB ? ESI_SQL_BLOB : type,
                            es_bytes(bytes ? bytes : "", (size_t)sqlite3_value_bytes(value)));
    }
}

const char *esi_sqlite_column_name(void *statement, int column)
{
    const char *name = sqlite3_column_name(statement, column);
    if (!name)
        es_exit(es_am_system_limit);
    return name;
}

void esi_sqlite_rows_add(struct esi_sql_rows *rows, sqlite3_stmt *statement, sqlite3_value **values,
                         size_t count)
{
    const int columns = sqlite3_column_count(statement);
    if (count > 0)
        esi_sql_rows_set_columns(rows, columns, esi_sqlite_column_name, statement);
    esi_sql_rows_reserve(rows, count);
    for (size_t i = 0; i < count; i++) {
        const int column = (int)(i % (size_t)columns), stored = column_storage(statement, column, values[i]);
        const enum esi_sql_type type = column_type(statement, column);
        if (stored == SQLITE_INTEGER && type == ESI_SQL_TEXT)
            esi_sql_rows_add_integer(rows, sqlite3_value_int64(values[i]));
        else
            value_build(esi_sql_rows_add_other(rows), type, stored, values[i]);
    }
}
