/* postgres.c - the driver for PostgreSQL. It waits without a thread.
 *
 * Values travel as text, and the server infers the type of each parameter. Only a blob is binary. Rows arrive one
 * by one, so that their limit holds. A connection whose statement has not ended in time is lost: the server stops
 * the statement when it is closed. */
#include "sql/driver.h"
#include "stores/postgres_hosts.h"

/* From PostgreSQL's table pg_type. */
enum {
    BOOL_OID = 16,
    BYTEA_OID = 17,
    INT8_OID = 20,
    INT2_OID = 21,
    INT4_OID = 23,
    OID_OID = 26,
    JSON_OID = 114
};
enum { FLOAT4_OID = 700, FLOAT8_OID = 701, TIMESTAMP_OID = 1114, TIMESTAMPTZ_OID = 1184 };
enum { NUMERIC_OID = 1700, JSONB_OID = 3802 };
enum { CONNECT_MS = 3000, VERSION_14 = 140000, BINARY_FORMAT = 1 };

struct connection {
    struct esi_sql_connection common;
    struct esi_pq_session session;
    bool is_lost;
};

/* ---- errors ---- */

/* The first two characters of an SQLSTATE are its class: see "PostgreSQL Error Codes" in the manual. */
static es_err result_fail(struct connection *c, const PGresult *result)
{
    static const struct {
        const char *state;
        es_err error;
        bool is_lost;
    } errors[] = {
        {"08P01", ES_EINVAL, false},   /* a wrong number of parameters */
        {"08", ES_ECLOSED, true},      /* connection */
        {"22", ES_ERANGE, false},      /* data */
        {"23", ES_EEXIST, false},      /* constraint */
        {"25006", ES_EBUSY, true},     /* read only: another host may be the primary now */
        {"40", ES_EBUSY, false},       /* serialization, deadlock */
        {"53", ES_EBUSY, false},       /* disk, memory */
        {"54000", ES_ERANGE, false},   /* too large for an index */
        {"55P03", ES_EBUSY, false},    /* timeout of a lock */
        {"57014", ES_ETIMEOUT, false}, /* cancelled */
        {"57", ES_ECLOSED, true},      /* shutdown */
        {"58", ES_ECLOSED, true},      /* input and output */
        {"", ES_EINVAL, false},
    };
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *text = PQresultErrorMessage(result);
    size_t i = 0;
    while (strncmp(state ? state : "08", errors[i].state, strlen(errors[i].state)) != 0)
        i++;
    c->is_lost |= errors[i].is_lost;
    return es_fail(errors[i].error, "PostgreSQL: %.*s", (int)strcspn(text, "\n"), text);
}

static es_err connection_lose(struct connection *c, es_err error, const char *text)
{
    c->is_lost = true;
    return es_fail(error, "PostgreSQL: %.*s", (int)strcspn(text, "\n"), text);
}

/* ---- results ---- */

static enum esi_sql_type column_type(const PGresult *result, int column)
{
    switch (PQftype(result, column)) {
    case BOOL_OID:
        return ESI_SQL_BOOL;
    case BYTEA_OID:
        return ESI_SQL_BLOB;
    case INT2_OID:
    case INT4_OID:
    case INT8_OID:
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

/* The sum of integers is a numeric here, and an integer in SQLite. So a computed numeric without a point is an
 * integer. */
static void value_build(es_builder *builder, const PGresult *result, int column)
{
    const char *text = PQgetvalue(result, 0, column);
    const enum esi_sql_type type = column_type(result, column);
    int64_t integer;
    if (PQgetisnull(result, 0, column))
        es_build(builder, ES_SQL_NULL);
    else if (type == ESI_SQL_BOOL)
        es_build(builder, (bool)(*text == 't'));
    else if (type == ESI_SQL_BLOB)
        blob_build(builder, text);
    else if (type == ESI_SQL_DECIMAL && PQftable(result, column) == InvalidOid &&
             esi_sql_integer_parse(text, &integer))
        es_build(builder, integer);
    else
        esi_sql_value_build(builder, type, esi_sql_bytes(text));
}

/* Returns what the row counts for. A byte of a blob has two digits. */
static size_t row_build(es_builder *rows, const PGresult *result)
{
    size_t bytes = 0;
    es_build_map(rows);
    for (int column = 0; column < PQnfields(result); column++) {
        const size_t length = (size_t)PQgetlength(result, 0, column);
        bytes += ESI_SQL_VALUE_BYTES + (PQftype(result, column) == BYTEA_OID ? length / 2 : length);
        es_build(rows, PQfname(result, column));
        value_build(rows, result, column);
    }
    es_build_end(rows);
    return bytes;
}

/* Reads all results of what was sent. `rows` may be NULL. */
static es_err connection_receive(struct connection *c, int64_t deadline_ns, es_builder *rows)
{
    struct esi_pq_session *session = &c->session;
    es_err error = ES_OK;
    session->has_missed_standby = false;
    for (size_t bytes = 0; !c->is_lost;) {
        const es_err wait_error = esi_pq_await_result(session, deadline_ns);
        if (wait_error != ES_OK) {
            c->is_lost = true;
            return wait_error;
        }
        PQclear(session->result);
        session->result = PQgetResult(session->connection);
        if (session->has_missed_standby)
            return connection_lose(c, ES_ECLOSED, "no synchronous standby has confirmed the commit");
        if (!session->result)
            break;
        const ExecStatusType status = PQresultStatus(session->result);
        if (status == PGRES_FATAL_ERROR)
            error = result_fail(c, session->result);
        else if (status == PGRES_EMPTY_QUERY && rows)
            error = es_fail(ES_EINVAL, "PostgreSQL: a query must be one statement");
        else if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH)
            error = connection_lose(c, ES_EINVAL, "COPY cannot use the connection");
        else if (status == PGRES_SINGLE_TUPLE && rows)
            bytes += row_build(rows, session->result);
        if (bytes > c->common.result_bytes_max) {
            c->is_lost = true;
            error = esi_sql_fail_too_large(&c->common);
        } else if (status == PGRES_SINGLE_TUPLE && es_now_ns() >= deadline_ns) {
            error = connection_lose(c, ES_ETIMEOUT, "the statement has exceeded its time limit");
        }
    }
    return error;
}

/* ---- parameters ---- */

/* The caller owns the result until es_free(). NULL stands for null. */
static char *parameter_text(es_term term, const struct esi_sql_value *value)
{
    if (value->type == ESI_SQL_NULL)
        return NULL;
    if (value->type == ESI_SQL_DECIMAL)
        return esi_sql_decimal_normalize(value->bytes);
    if (value->type == ESI_SQL_TEXT || value->type == ESI_SQL_BLOB || value->type == ESI_SQL_JSON)
        return esi_sql_string(value->bytes);
    char *text = es_alloc(ESI_SQL_TIME_BYTES);
    if (value->type == ESI_SQL_TIME)
        esi_sql_time_print(value->integer, ' ', "+00", text);
    else
        es_print(text, ESI_SQL_TIME_BYTES, term);
    return text;
}

/* False: libpq has the cause. */
static bool connection_send(const struct connection *c, const char *sql, es_term parameters)
{
    const size_t count = (size_t)es_list_length(parameters);
    char **texts = (char **)es_alloc(count * sizeof *texts);
    Oid *types = es_alloc(count * sizeof *types);
    int *sizes = es_alloc(count * sizeof *sizes), *formats = es_alloc(count * sizeof *formats);
    es_term term;
    for (size_t i = 0; es_get_cons(parameters, &term, &parameters); i++) {
        struct esi_sql_value value;
        es_must(esi_sql_value_read(term, &value));
        texts[i] = parameter_text(term, &value);
        if (value.type == ESI_SQL_BLOB) {
            types[i] = BYTEA_OID;
            sizes[i] = value.bytes.size < INT32_MAX ? (int)value.bytes.size : -1; /* libpq refuses -1 */
            formats[i] = BINARY_FORMAT;
        }
    }
    const bool is_sent = PQsendQueryParams(c->session.connection, sql, (int)count, types,
                                           (const char *const *)texts, sizes, formats, 0);
    for (size_t i = 0; i < count; i++)
        es_free(texts[i]);
    es_free((void *)texts);
    es_free(types);
    es_free(sizes);
    es_free(formats);
    return is_sent;
}

/* ---- the driver ---- */

static es_err postgres_run(void *connection, const char *sql, es_term parameters, int64_t deadline_ns,
                           es_builder *rows)
{
    struct connection *c = connection;
    PGconn *handle = c->session.connection;
    if (!connection_send(c, sql, parameters) || !PQsetSingleRowMode(handle))
        return connection_lose(c, PQstatus(handle) == CONNECTION_OK ? ES_EINVAL : ES_ECLOSED,
                               PQerrorMessage(handle));
    return connection_receive(c, deadline_ns, rows);
}

static es_err postgres_run_script(void *connection, const char *sql, int64_t deadline_ns)
{
    struct connection *c = connection;
    if (!PQsendQuery(c->session.connection, sql))
        return connection_lose(c, ES_ECLOSED, PQerrorMessage(c->session.connection));
    return connection_receive(c, deadline_ns, NULL);
}

/* A commit first computes the rows of each open cursor WITH HOLD. This one divides by zero, so the commit fails.
 * Each other error leaves the transaction open. */
static es_err postgres_run_migration(void *connection, const char *sql, int64_t deadline_ns)
{
    const struct connection *c = connection;
    es_err error = postgres_run_script(
        connection, "DECLARE engset_no_commit CURSOR WITH HOLD FOR SELECT 1 / (0 * random())", deadline_ns);
    if (error == ES_OK)
        error = postgres_run_script(connection, sql, deadline_ns);
    if (error == ES_OK)
        error = postgres_run_script(connection, "CLOSE engset_no_commit", deadline_ns);
    const bool has_ended = PQtransactionStatus(c->session.connection) == PQTRANS_IDLE;
    return has_ended ? esi_sql_fail_ends_transaction() : error;
}

static es_err postgres_open(void *connection, const char *uri, int64_t deadline_ns)
{
    struct connection *c = connection;
    es_err error = esi_pq_connect(&c->session, uri, CONNECT_MS, deadline_ns);
    if (error == ES_EINVAL)
        return error;
    if (error == ES_OK)
        error = postgres_run_script(
            c, "SET TimeZone = 'UTC'; SET DateStyle = 'ISO'; SET extra_float_digits = 1", deadline_ns);
    if (error == ES_OK && PQserverVersion(c->session.connection) >= VERSION_14) {
        error = postgres_run_script(c, "SET client_connection_check_interval = 250", deadline_ns);
        error = c->is_lost ? error : ES_OK; /* a server on Windows refuses it */
    }
    return error == ES_OK ? ES_OK : es_fail(ES_EBUSY, "%s", es_last_detail());
}

static void postgres_fini(void *connection)
{
    struct connection *c = connection;
    esi_pq_fini(&c->session);
}

static bool postgres_is_in_transaction(void *connection)
{
    const struct connection *c = connection;
    const PGTransactionStatusType status = PQtransactionStatus(c->session.connection);
    return status == PQTRANS_INTRANS || status == PQTRANS_INERROR;
}

static bool postgres_is_lost(void *connection)
{
    const struct connection *c = connection;
    return c->is_lost || esi_pq_is_closed(&c->session);
}

/* The key of the lock is arbitrary, but must never change. While a migration waits for a table, all queries of that
 * table wait behind it, so it soon gives up. */
const struct esi_sql_driver esi_sql_postgres = {
    .connection_bytes = sizeof(struct connection),
    .open = postgres_open,
    .fini = postgres_fini,
    .run = postgres_run,
    .run_script = postgres_run_script,
    .run_migration = postgres_run_migration,
    .is_in_transaction = postgres_is_in_transaction,
    .is_lost = postgres_is_lost,
    .find_table = "SELECT 1 FROM pg_class WHERE relname = 'engset_migrations' AND pg_table_is_visible(oid)",
    .begin_migration = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = 0;"
                       "SET LOCAL lock_timeout = 0; SELECT pg_advisory_xact_lock(1936287828);"
                       "SET LOCAL lock_timeout = '5s'",
};
