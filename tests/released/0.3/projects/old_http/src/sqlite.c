/* sqlite.c - the driver for SQLite. A statement stops by itself at the deadline of its request.
 *
 * SQLite waits for the disk and for locks in its thread. So it runs in ES_BLOCKING, and other processes go on. */
#include <math.h>
#include <sqlite3.h>
#include <string.h>
#include "database.h"
#include "worker.h"

enum { STEPS_BETWEEN_CHECKS = 10000, NS_PER_MS = 1000000 };

struct statement {
    sqlite3_stmt *handle;
    sqlite3_value **values; /* of all its rows, one row after the other */
    size_t count, capacity;
};

/* ---- results ---- */

static es_atom error_kind(int code)
{
    switch (code) {
    case SQLITE_MISMATCH:
    case SQLITE_TOOBIG:
        return invalid;
    case SQLITE_CONSTRAINT:
        return conflict;
    case SQLITE_BUSY:
    case SQLITE_INTERRUPT:
    case SQLITE_CANTOPEN:
    case SQLITE_FULL:
    case SQLITE_IOERR:
        return unavailable;
    default:
        return failed;
    }
}

static es_term error_result(sqlite3 *connection)
{
    return es_keep(ES_TUPLE(error_kind(sqlite3_errcode(connection)), sqlite3_errmsg(connection)));
}

static void value_build(es_builder *builder, sqlite3_value *value)
{
    const int type = sqlite3_value_type(value);
    if (type == SQLITE_INTEGER) {
        es_build(builder, sqlite3_value_int64(value));
    } else if (type == SQLITE_FLOAT && isfinite(sqlite3_value_double(value))) {
        es_build(builder, sqlite3_value_double(value));
    } else if (type == SQLITE_TEXT || type == SQLITE_BLOB) {
        const unsigned char *bytes = sqlite3_value_text(value);
        es_build(builder, es_bytes(bytes, (size_t)sqlite3_value_bytes(value)));
    } else {
        es_build(builder, null);
    }
}

static es_term rows_result(const struct statement *statement)
{
    es_builder *builder = es_builder_new();
    es_build_tuple(builder);
    es_build(builder, es_am_ok);
    es_build_list(builder);
    for (size_t next = 0; next < statement->count;) {
        es_build_list(builder);
        for (int column = 0; column < sqlite3_column_count(statement->handle); column++) {
            es_build_tuple(builder);
            es_build(builder, sqlite3_column_name(statement->handle, column));
            value_build(builder, statement->values[next++]);
            es_build_end(builder);
        }
        es_build_end(builder);
    }
    es_build_end(builder);
    es_build_end(builder);
    return es_builder_finish(builder);
}

/* ---- a statement ---- */

static int parameter_bind(sqlite3_stmt *statement, int number, es_term value)
{
    char name[16];
    snprintf(name, sizeof name, "$%d", number);
    const int index = sqlite3_bind_parameter_index(statement, name);
    int64_t integer;
    double real;
    bool truth;
    es_bin text;
    if (es_match(value, &integer))
        return sqlite3_bind_int64(statement, index, integer);
    if (es_match(value, &real))
        return sqlite3_bind_double(statement, index, real);
    if (es_match(value, &truth))
        return sqlite3_bind_int(statement, index, truth);
    if (es_match(value, &text))
        return sqlite3_bind_text(statement, index, (const char *)text.data, (int)text.size, SQLITE_STATIC);
    return sqlite3_bind_null(statement, index);
}

/* False: there is no memory. */
static bool statement_keep(struct statement *statement, sqlite3_value *value)
{
    if (statement->count == statement->capacity) {
        const size_t capacity = 2 * statement->capacity + 1;
        sqlite3_value **values = realloc(statement->values, capacity * sizeof(sqlite3_value *));
        if (!values)
            return false;
        statement->values = values;
        statement->capacity = capacity;
    }
    statement->values[statement->count] = sqlite3_value_dup(value);
    return statement->values[statement->count++] != NULL;
}

/* Runs the statement to its end. It builds no term, since that would take a scheduler back for each row. */
static int statement_step_all(struct statement *statement)
{
    int code;
    while ((code = sqlite3_step(statement->handle)) == SQLITE_ROW)
        for (int column = 0; column < sqlite3_column_count(statement->handle); column++)
            if (!statement_keep(statement, sqlite3_column_value(statement->handle, column)))
                return SQLITE_NOMEM;
    return code;
}

static es_term statement_run(sqlite3 *connection, struct statement *statement, es_term parameters)
{
    if (sqlite3_bind_parameter_count(statement->handle) != es_list_length(parameters))
        return es_keep(ES_TUPLE(failed, "the statement has another number of parameters than the query"));
    int number = 0;
    for (es_term value; es_get_cons(parameters, &value, &parameters);)
        if (parameter_bind(statement->handle, ++number, value) != SQLITE_OK)
            return error_result(connection);
    int code;
    ES_BLOCKING {
        code = statement_step_all(statement);
    }
    if (code == SQLITE_NOMEM)
        return es_keep(ES_TUPLE(failed, sqlite3_errstr(code)));
    return code == SQLITE_DONE ? rows_result(statement) : error_result(connection);
}

static void statement_fini(struct statement *statement)
{
    while (statement->count > 0)
        sqlite3_value_free(statement->values[--statement->count]);
    free(statement->values);
    sqlite3_finalize(statement->handle);
}

/* ---- the driver ---- */

static int deadline_has_passed(void *deadline_ns)
{
    return es_now_ns() >= *(const int64_t *)deadline_ns;
}

/* Limits the waits for locks, and the computing. SQLite keeps the pointer, so each use of it sets a new one. */
static void deadline_set(sqlite3 *connection, int64_t *deadline_ns)
{
    sqlite3_busy_timeout(connection, (int)((*deadline_ns - es_now_ns()) / NS_PER_MS));
    sqlite3_progress_handler(connection, STEPS_BETWEEN_CHECKS, deadline_has_passed, deadline_ns);
}

static es_term sqlite_run(void *connection, const char *sql, es_term parameters, int64_t deadline_ns)
{
    struct statement statement = {0};
    es_defer(statement_fini, &statement);
    const char *rest;
    deadline_set(connection, &deadline_ns);
    if (sqlite3_prepare_v2(connection, sql, -1, &statement.handle, &rest) != SQLITE_OK)
        return error_result(connection);
    if (!statement.handle || rest[strspn(rest, " \n;")] != '\0')
        return es_keep(ES_TUPLE(failed, "a query must be one statement"));
    return statement_run(connection, &statement, parameters);
}

static void *sqlite_open(const char *path)
{
    sqlite3 *connection = NULL;
    /* The handle keeps the error. */
    (void)sqlite3_open_v2(path, &connection, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
                          NULL);
    return connection;
}

static es_term sqlite_prepare(void *connection, int64_t deadline_ns)
{
    if (sqlite3_errcode(connection) != SQLITE_OK)
        return error_result(connection);
    deadline_set(connection, &deadline_ns);
    /* With a write-ahead log no reader waits for a writer. The change to it does not wait for other workers. */
    const char *options = "PRAGMA journal_mode = WAL; PRAGMA foreign_keys = ON";
    int code;
    ES_BLOCKING {
        while ((code = sqlite3_exec(connection, options, NULL, NULL, NULL)) == SQLITE_BUSY &&
               !deadline_has_passed(&deadline_ns))
            sqlite3_sleep(1);
        if (code == SQLITE_OK)
            code = sqlite3_exec(connection, schema.sqlite, NULL, NULL, NULL);
    }
    if (code != SQLITE_OK)
        return error_result(connection);
    return es_keep(ES_TUPLE(es_am_ok, es_nil()));
}

static bool sqlite_is_in_transaction(void *connection)
{
    return !sqlite3_get_autocommit(connection);
}

static bool sqlite_is_lost(void *connection)
{
    return false;
}

static void sqlite_close(void *connection)
{
    sqlite3_close_v2(connection);
}

const struct driver sqlite_driver = {
    .open = sqlite_open,
    .prepare = sqlite_prepare,
    .run = sqlite_run,
    .is_in_transaction = sqlite_is_in_transaction,
    .is_lost = sqlite_is_lost,
    .close = sqlite_close,
};
