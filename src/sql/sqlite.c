/* sqlite.c - the driver for SQLite.
 *
 * SQLite waits for the disk and for locks in its thread, so it runs in ES_BLOCKING. A statement stops by itself at
 * its deadline. SQLite stores only integers, floats, texts and blobs: the declared type of a column says which of
 * our values they are. */
#include <math.h>
#include <sqlite3.h>
#include "sql/driver.h"

enum {
    STEPS_BETWEEN_CHECKS = 10000,
    FLOAT_DIGITS = 15, /* a double keeps each decimal that has so many */
    FLOAT_EXPONENT_MAX = 300,
};

#define FLOAT_INTEGER_LIMIT 0x1p53 /* a double keeps each integer below it */

/* It has all that a statement holds, so that fini() frees that after a kill. */
struct connection {
    struct esi_sql_connection common;
    sqlite3 *database;
    int64_t deadline_ns;
    sqlite3_stmt *statement;
    sqlite3_value **values; /* of all its rows, one row after the other */
    size_t count, capacity;
};

/* ---- errors ---- */

static es_err error_of(int code)
{
    switch (code) {
    case SQLITE_MISMATCH:
    case SQLITE_TOOBIG:
        return ES_ERANGE;
    case SQLITE_CONSTRAINT:
        return ES_EEXIST;
    case SQLITE_INTERRUPT:
        return ES_ETIMEOUT;
    case SQLITE_BUSY:
    case SQLITE_CANTOPEN:
    case SQLITE_FULL:
        return ES_EBUSY;
    case SQLITE_IOERR:
    case SQLITE_CORRUPT:
        return ES_ECLOSED;
    case SQLITE_NOMEM:
        return ES_ENOMEM;
    default:
        return ES_EINVAL;
    }
}

static es_err connection_result(const struct connection *c, int code)
{
    if (code == SQLITE_OK || code == SQLITE_DONE)
        return ES_OK;
    const bool has_text = c->database && sqlite3_errcode(c->database) == code;
    const bool is_late = code == SQLITE_BUSY && es_now_ns() >= c->deadline_ns;
    if (code == SQLITE_INTERRUPT)
        return es_fail(ES_ETIMEOUT, "SQLite: the statement has exceeded its time limit");
    return es_fail(is_late ? ES_ETIMEOUT : error_of(code), "SQLite: %s",
                   has_text ? sqlite3_errmsg(c->database) : sqlite3_errstr(code));
}

/* ---- parameters ---- */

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
static es_err decimal_bind(const struct connection *c, int index, es_bin bytes)
{
    char *text = esi_sql_decimal_normalize(bytes);
    int64_t integer;
    double real;
    es_err error;
    if (esi_sql_integer_parse(text, &integer))
        error = connection_result(c, sqlite3_bind_int64(c->statement, index, integer));
    else if (decimal_fits_float(text) && esi_sql_float_parse(text, &real))
        error = connection_result(c, sqlite3_bind_double(c->statement, index, real));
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
static es_err statement_bind(const struct connection *c, es_term parameters)
{
    const int count = sqlite3_bind_parameter_count(c->statement);
    if (count != es_list_length(parameters))
        return es_fail(ES_EINVAL, "SQLite: the statement has %d parameters, and the query %lld", count,
                       (long long)es_list_length(parameters));
    es_err error = ES_OK;
    es_term term;
    for (int number = 1; error == ES_OK && es_get_cons(parameters, &term, &parameters); number++) {
        char name[ESI_SQL_NUMBER_BYTES];
        snprintf(name, sizeof name, "$%d", number);
        const int index = sqlite3_bind_parameter_index(c->statement, name);
        if (index == 0)
            return es_fail(ES_EINVAL, "SQLite: the statement has no parameter %s", name);
        struct esi_sql_value value;
        es_must(esi_sql_value_read(term, &value));
        error = value.type == ESI_SQL_DECIMAL ? decimal_bind(c, index, value.bytes)
                                              : connection_result(c, value_bind(c->statement, index, &value));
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

static void statement_build(const struct connection *c, es_builder *rows)
{
    const int columns = sqlite3_column_count(c->statement);
    for (size_t next = 0; next < c->count;) {
        es_build_map(rows);
        for (int column = 0; column < columns; column++) {
            const char *name = sqlite3_column_name(c->statement, column);
            if (!name)
                es_exit(es_am_system_limit);
            es_build(rows, name);
            sqlite3_value *value = c->values[next++];
            value_build(rows, column_type(c->statement, column), column_storage(c->statement, column, value),
                        value);
        }
        es_build_end(rows);
    }
}

/* ---- a statement ---- */

/* False: there is no memory. */
static bool statement_keep(struct connection *c, int column)
{
    if (c->count == c->capacity) {
        const size_t capacity = 2 * c->capacity + 1;
        sqlite3_value **values =
            (sqlite3_value **)reallocarray((void *)c->values, capacity, sizeof(sqlite3_value *));
        if (!values)
            return false;
        c->values = values;
        c->capacity = capacity;
    }
    c->values[c->count] = sqlite3_value_dup(sqlite3_column_value(c->statement, column));
    return c->values[c->count++] != NULL;
}

/* Runs the statement to its end. It builds no term, since that would take a scheduler back for each row.
 * SQLITE_ROW: the rows are too large. */
static int statement_step_all(struct connection *c)
{
    size_t bytes = 0;
    int code;
    while ((code = sqlite3_step(c->statement)) == SQLITE_ROW) {
        for (int column = 0; column < sqlite3_column_count(c->statement); column++) {
            const int stored = sqlite3_column_type(c->statement, column);
            bytes += ESI_SQL_VALUE_BYTES;
            if (stored == SQLITE_TEXT || stored == SQLITE_BLOB)
                bytes += (size_t)sqlite3_column_bytes(c->statement, column);
            if (bytes > c->common.result_bytes_max)
                return SQLITE_ROW;
            if (!statement_keep(c, column))
                return SQLITE_NOMEM;
        }
    }
    return code;
}

static void statement_fini(struct connection *c)
{
    while (c->count > 0)
        sqlite3_value_free(c->values[--c->count]);
    free((void *)c->values);
    c->values = NULL;
    c->capacity = 0;
    sqlite3_finalize(c->statement);
    c->statement = NULL;
}

/* A transaction that has read cannot wait for the lock to write: its snapshot would be old. So it takes the lock at
 * its beginning, unless it says BEGIN DEFERRED. */
static const char *statement_adapt(const char *sql)
{
    const char *rest = sql;
    if (!esi_sql_skip_word(&rest, "BEGIN"))
        return sql;
    esi_sql_skip_word(&rest, "TRANSACTION");
    return esi_sql_is_over(rest) ? "BEGIN IMMEDIATE" : sql;
}

static es_err statement_run(struct connection *c, const char *sql, es_term parameters, es_builder *rows)
{
    const char *rest = "";
    int code;
    ES_BLOCKING {
        code = sqlite3_prepare_v2(c->database, statement_adapt(sql), -1, &c->statement, &rest);
    }
    if (code != SQLITE_OK)
        return connection_result(c, code);
    if (!c->statement || !esi_sql_is_over(rest))
        return es_fail(ES_EINVAL, "SQLite: a query must be one statement");
    es_err error = statement_bind(c, parameters);
    if (error != ES_OK)
        return error;
    ES_BLOCKING {
        code = statement_step_all(c);
    }
    error = code == SQLITE_ROW ? esi_sql_fail_too_large(&c->common) : connection_result(c, code);
    if (error == ES_OK)
        statement_build(c, rows);
    return error;
}

/* ---- the driver ---- */

static int connection_is_late(void *connection)
{
    const struct connection *c = connection;
    return es_now_ns() >= c->deadline_ns;
}

/* SQLite's own handler sleeps for up to 100 ms, so that under load new writers overtake the old ones. */
static int connection_on_busy(void *connection, int attempts)
{
    (void)attempts;
    if (connection_is_late(connection))
        return false;
    sqlite3_sleep(1);
    return true;
}

static es_err sqlite_run(void *connection, const char *sql, es_term parameters, int64_t deadline_ns,
                         es_builder *rows)
{
    struct connection *c = connection;
    c->deadline_ns = deadline_ns;
    const es_err error = statement_run(c, sql, parameters, rows);
    statement_fini(c);
    return error;
}

static es_err sqlite_run_script(void *connection, const char *sql, int64_t deadline_ns)
{
    struct connection *c = connection;
    int code;
    c->deadline_ns = deadline_ns;
    ES_BLOCKING {
        code = sqlite3_exec(c->database, sql, NULL, NULL, NULL);
    }
    return connection_result(c, code);
}

static int migration_authorize(void *unused, int action, const char *a, const char *b, const char *c,
                               const char *d)
{
    (void)unused, (void)a, (void)b, (void)c, (void)d;
    return action == SQLITE_TRANSACTION ? SQLITE_DENY : SQLITE_OK;
}

static es_err sqlite_run_migration(void *connection, const char *sql, int64_t deadline_ns)
{
    const struct connection *c = connection;
    sqlite3_set_authorizer(c->database, migration_authorize, NULL);
    const es_err error = sqlite_run_script(connection, sql, deadline_ns);
    const bool is_denied = sqlite3_errcode(c->database) == SQLITE_AUTH;
    sqlite3_set_authorizer(c->database, NULL, NULL);
    return is_denied ? esi_sql_fail_ends_transaction() : error;
}

/* With a write-ahead log no reader waits for a writer. The change to it does not call the busy handler. */
static int connection_set_up(struct connection *c, const char *path)
{
    int code = sqlite3_open_v2(path, &c->database,
                               SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);
    if (code != SQLITE_OK)
        return code;
    sqlite3_busy_handler(c->database, connection_on_busy, c);
    sqlite3_progress_handler(c->database, STEPS_BETWEEN_CHECKS, connection_is_late, c);
    do
        code = sqlite3_exec(c->database, "PRAGMA journal_mode = WAL; PRAGMA foreign_keys = ON", NULL, NULL,
                            NULL);
    while (code == SQLITE_BUSY && connection_on_busy(c, 0));
    return code;
}

static es_err sqlite_open(void *connection, const char *path, int64_t deadline_ns)
{
    struct connection *c = connection;
    int code;
    c->deadline_ns = deadline_ns;
    ES_BLOCKING {
        code = connection_set_up(c, path);
    }
    if (code == SQLITE_CANTOPEN)
        return es_fail(ES_EBUSY, "SQLite cannot open %s: its folder must exist, and be writable", path);
    return connection_result(c, code);
}

static int connection_refuse_commit(void *unused)
{
    (void)unused;
    return true;
}

/* A kill may end the process in a callback, in the middle of a statement. sqlite3_finalize() would commit the rows
 * that it has changed so far. */
static void sqlite_fini(void *connection)
{
    struct connection *c = connection;
    if (c->statement)
        sqlite3_commit_hook(c->database, connection_refuse_commit, NULL);
    statement_fini(c);
    sqlite3_close_v2(c->database);
}

static bool sqlite_is_in_transaction(void *connection)
{
    const struct connection *c = connection;
    return !sqlite3_get_autocommit(c->database);
}

static bool sqlite_is_lost(void *connection)
{
    (void)connection;
    return false;
}

/* A migration that rebuilds a table drops the old one. With foreign keys that would delete the rows that refer to
 * it, so they are checked only at the end. */
const struct esi_sql_driver esi_sql_sqlite = {
    .connection_bytes = sizeof(struct connection),
    .open = sqlite_open,
    .fini = sqlite_fini,
    .run = sqlite_run,
    .run_script = sqlite_run_script,
    .run_migration = sqlite_run_migration,
    .is_in_transaction = sqlite_is_in_transaction,
    .is_lost = sqlite_is_lost,
    .find_table = "SELECT 1 FROM sqlite_master WHERE name = 'engset_migrations'",
    .begin_migration = "PRAGMA foreign_keys = OFF; BEGIN IMMEDIATE",
    .find_violation = "SELECT 1 FROM pragma_foreign_key_check LIMIT 1",
};
