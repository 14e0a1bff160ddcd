/* postgres.c - the driver for PostgreSQL: plain calls of libpq.
 *
 * application.c names libpq to es_cooperate(), so a call waits without a thread. No call has a time limit. When
 * a request's time is over, database.c ends its worker: the call then fails, and the connection is closed. */
#include <libpq-fe.h>
#include <math.h>
#include <poll.h>
#include <string.h>
#include "database.h"
#include "worker.h"

/* From PostgreSQL's table pg_type. */
enum { BOOL_OID = 16, INT8_OID = 20, INT2_OID = 21, INT4_OID = 23 };
enum { FLOAT4_OID = 700, FLOAT8_OID = 701, NUMERIC_OID = 1700 };
enum { PARAMETERS_MAX = 32, NUMBER_BYTES = 32 };
enum { SCHEMA_LOCK = 1936287828 }; /* any number that no other advisory lock has */

/* ---- results ---- */

/* The first two characters of an SQLSTATE are its class: see "PostgreSQL Error Codes" in the manual. */
static es_atom error_kind(const PGconn *connection, const PGresult *result)
{
    static const char *const transient[] = {"40", "53", "55P03", "57"};
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    if (!state || PQstatus(connection) != CONNECTION_OK)
        return unavailable;
    for (size_t i = 0; i < sizeof transient / sizeof *transient; i++)
        if (strncmp(state, transient[i], strlen(transient[i])) == 0)
            return unavailable;
    if (strncmp(state, "22", 2) == 0)
        return invalid;
    return strncmp(state, "23", 2) == 0 ? conflict : failed;
}

static es_term error_result(const PGconn *connection, const PGresult *result)
{
    const char *text = PQerrorMessage(connection);
    return es_keep(ES_TUPLE(error_kind(connection, result), es_bytes(text, strcspn(text, "\n"))));
}

static bool integer_parse(const char *text, int64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return errno == 0 && *end == '\0';
}

/* A numeric that is no integer stays a text, since a double would round it. */
static void value_build(es_builder *builder, const PGresult *result, int row, int column)
{
    const char *text = PQgetvalue(result, row, column);
    const Oid type = PQftype(result, column);
    const bool is_exact = type == INT2_OID || type == INT4_OID || type == INT8_OID || type == NUMERIC_OID;
    const bool is_real = type == FLOAT4_OID || type == FLOAT8_OID;
    const double real = is_real ? strtod(text, NULL) : 0;
    int64_t integer;
    if (PQgetisnull(result, row, column) || !isfinite(real))
        es_build(builder, null);
    else if (is_exact && integer_parse(text, &integer))
        es_build(builder, integer);
    else if (is_real)
        es_build(builder, real);
    else if (type == BOOL_OID)
        es_build(builder, *text == 't' ? es_am_true : es_am_false);
    else
        es_build(builder, text);
}

static es_term rows_result(const PGresult *result)
{
    es_builder *builder = es_builder_new();
    es_build_tuple(builder);
    es_build(builder, es_am_ok);
    es_build_list(builder);
    for (int row = 0; row < PQntuples(result); row++) {
        es_build_list(builder);
        for (int column = 0; column < PQnfields(result); column++) {
            es_build_tuple(builder);
            es_build(builder, PQfname(result, column));
            value_build(builder, result, row, column);
            es_build_end(builder);
        }
        es_build_end(builder);
    }
    es_build_end(builder);
    es_build_end(builder);
    return es_builder_finish(builder);
}

static void result_free(void *result)
{
    PQclear(result);
}

/* Returns a Result, and frees `result`: also if the worker ends meanwhile. */
static es_term result_take(const PGconn *connection, PGresult *result)
{
    if (es_own(result, result_free) != ES_OK) {
        PQclear(result);
        es_exit(es_am_system_limit);
    }
    const ExecStatusType status = PQresultStatus(result);
    const bool is_ok = status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK || status == PGRES_EMPTY_QUERY;
    const es_term taken = is_ok ? rows_result(result) : error_result(connection, result);
    es_disown(result);
    PQclear(result);
    return taken;
}

/* ---- the driver ---- */

/* The caller owns the result until es_free(). NULL stands for null. */
static char *parameter_text(es_term value)
{
    es_bin bytes;
    if (es_is(value, null))
        return NULL;
    if (es_match(value, &bytes))
        return memcpy(es_alloc(bytes.size + 1), bytes.data, bytes.size);
    char *text = es_alloc(NUMBER_BYTES);
    es_print(text, NUMBER_BYTES, value);
    return text;
}

static es_term postgres_run(void *connection, const char *sql, es_term parameters, int64_t deadline_ns)
{
    char *texts[PARAMETERS_MAX];
    int count = 0;
    for (es_term value; count < PARAMETERS_MAX && es_get_cons(parameters, &value, &parameters);)
        texts[count++] = parameter_text(value);
    const es_term result = result_take(
        connection, PQexecParams(connection, sql, count, NULL, (const char *const *)texts, NULL, NULL, 0));
    while (count > 0)
        es_free(texts[--count]);
    return result;
}

/* The statements of one PQexec() are one transaction. The lock lets one worker at a time make the tables. The
 * server does not notice that a worker has ended, so it gets the time limit, too. */
static es_term postgres_prepare(void *connection, int64_t deadline_ns)
{
    if (PQstatus(connection) != CONNECTION_OK)
        return error_result(connection, NULL);
    const long long limit_ms = es_setting_int("old_http", "request_ms", 1, INT32_MAX);
    char first[200];
    snprintf(
        first, sizeof first,
        "SET client_min_messages = error; SET statement_timeout = %lld; SELECT pg_advisory_xact_lock(%d);",
        limit_ms, SCHEMA_LOCK);
    char *sql = es_alloc(strlen(first) + strlen(schema.postgres) + 1);
    strcpy(stpcpy(sql, first), schema.postgres);
    const es_term result = result_take(connection, PQexec(connection, sql));
    es_free(sql);
    return result;
}

static void postgres_close(void *connection)
{
    PQfinish(connection);
}

static void *postgres_open(const char *address)
{
    const char *const keys[] = {"dbname", "fallback_application_name", "client_encoding", NULL};
    const char *const values[] = {address, "old_http", "UTF8", NULL};
    return PQconnectdbParams(keys, values, true);
}

static bool postgres_is_in_transaction(void *connection)
{
    const PGTransactionStatusType status = PQtransactionStatus(connection);
    return status != PQTRANS_IDLE && status != PQTRANS_UNKNOWN;
}

/* Between two queries a server sends something only when it ends the connection. */
static bool postgres_is_lost(void *connection)
{
    struct pollfd input = {.fd = PQsocket(connection), .events = POLLIN};
    return PQstatus(connection) != CONNECTION_OK || poll(&input, 1, 0) > 0;
}

const struct driver postgres_driver = {
    .open = postgres_open,
    .prepare = postgres_prepare,
    .run = postgres_run,
    .is_in_transaction = postgres_is_in_transaction,
    .is_lost = postgres_is_lost,
    .close = postgres_close,
};
