/* postgres_session.c - drives the asynchronous calls of libpq. See postgres_session.h. */
#include "stores/postgres_session.h"

#include <poll.h>
#include <string.h>
#include <engset/blocking.h>
#include <engset/stream.h>

/* libpq's later lines are hints, or quote a row. */
static es_err session_fail(es_err error, const char *text)
{
    return es_fail(error, "PostgreSQL: %.*s", (int)strcspn(text, "\n"), text);
}

static es_err session_wait(const struct esi_pq_session *session, int events, int64_t deadline_ns)
{
    const int64_t ready = es_wait_fd(PQsocket(session->connection), events, deadline_ns);
    if (ready >= 0)
        return ES_OK;
    return es_fail(ready == ES_ETIMEOUT ? ES_ETIMEOUT : ES_ECLOSED,
                   "PostgreSQL: no answer from %.100s, port %s: %s", PQhost(session->connection),
                   PQport(session->connection), es_strerror((es_err)ready));
}

/* ---- connecting ---- */

/* libpq and the server quote a host, a port, a user and a database. After a slip in a URI one of these is a
 * part of the password. */
static bool option_may_hold_password(const PQconninfoOption *option)
{
    if (!option->val || option->dispchar[0] == '*')
        return false;
    if (strcmp(option->keyword, "port") == 0)
        return option->val[strspn(option->val, "0123456789,")] != '\0';
    return strcasestr(option->val, "password=") || strstr(option->val, "://");
}

static bool uri_is_valid(const char *uri)
{
    const char *scheme_end = strstr(uri, "://");
    if (!scheme_end)
        return false;
    const char *authority = scheme_end + strlen("://");
    const char *last_at = strrchr(authority, '@');
    if (last_at && last_at != authority + strcspn(authority, "@/?"))
        return false;
    PQconninfoOption *options = PQconninfoParse(uri, NULL);
    bool is_valid = options != NULL;
    for (const PQconninfoOption *option = options; is_valid && option->keyword; option++)
        is_valid = !option_may_hold_password(option);
    PQconninfoFree(options);
    return is_valid;
}

/* libpq would print it. An error that matters comes again with the next statement. */
static void session_drop_notice(void *argument, const char *text)
{
    (void)argument;
    (void)text;
}

/* The URI replaces the options before it. tcp_user_timeout takes libpq past a host that is gone, to the URI's
 * next one. A step may look up a name, read files and compute a hash, so it gets a thread. */
es_err esi_pq_connect(struct esi_pq_session *session, const char *uri, int64_t deadline_ns)
{
    static const char *const keywords[] = {"fallback_application_name", "tcp_user_timeout",
                                           "target_session_attrs",      "dbname",
                                           "client_encoding",           NULL};
    const char *const values[] = {"engset", "3000", "read-write", uri, "UTF8", NULL};
    if (!uri_is_valid(uri))
        return es_fail(ES_EINVAL, "`database` is no valid URI of libpq: write "
                                  "postgresql://USER:PASSWORD@HOST:PORT/NAME?OPTION=VALUE, "
                                  "with %%40 for @, %%2F for /, %%3F for ? and %%25 for %% inside a part");
    ES_BLOCKING {
        session->connection = PQconnectStartParams(keywords, values, true);
    }
    if (!session->connection)
        return session_fail(ES_ENOMEM, "no memory for a connection");
    PQsetNoticeProcessor(session->connection, session_drop_notice, NULL);
    PostgresPollingStatusType step =
        PQstatus(session->connection) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
    while (step != PGRES_POLLING_OK && step != PGRES_POLLING_FAILED) {
        const es_err error =
            session_wait(session, step == PGRES_POLLING_READING ? POLLIN : POLLOUT, deadline_ns);
        if (error != ES_OK)
            return error;
        ES_BLOCKING {
            step = PQconnectPoll(session->connection);
        }
    }
    if (step == PGRES_POLLING_FAILED || PQsetnonblocking(session->connection, true) != 0)
        return session_fail(ES_ECLOSED, PQerrorMessage(session->connection));
    return ES_OK;
}

void esi_pq_fini(struct esi_pq_session *session)
{
    PQclear(session->result);
    PQfinish(session->connection);
    *session = (struct esi_pq_session){0};
}

/* ---- statements ---- */

/* A server that has closed the connection reads nothing more. To notice that first saves an unknown
 * outcome. */
static bool session_is_closed(const struct esi_pq_session *session)
{
    struct pollfd socket = {.fd = PQsocket(session->connection), .events = POLLRDHUP};
    return socket.fd < 0 || poll(&socket, 1, 0) > 0;
}

static bool session_send(const struct esi_pq_session *session, const char *sql, const es_bin *parameters,
                         int count)
{
    enum { BINARY = 1 };
    const char *values[ESI_PQ_PARAMETERS_MAX] = {0};
    int sizes[ESI_PQ_PARAMETERS_MAX] = {0}, formats[ESI_PQ_PARAMETERS_MAX] = {0};
    if (count == 0)
        return PQsendQuery(session->connection, sql);
    for (int i = 0; i < count; i++) {
        values[i] = (const char *)parameters[i].data;
        sizes[i] = (int)parameters[i].size;
        formats[i] = BINARY;
    }
    return PQsendQueryParams(session->connection, sql, count, NULL, values, sizes, formats, BINARY);
}

static es_err session_await_result(const struct esi_pq_session *session, int64_t deadline_ns)
{
    for (;;) {
        const int unsent = PQflush(session->connection);
        if (unsent < 0)
            break;
        if (!unsent && !PQisBusy(session->connection))
            return ES_OK;
        const es_err error = session_wait(session, unsent ? POLLIN | POLLOUT : POLLIN, deadline_ns);
        if (error != ES_OK)
            return error;
        if (!PQconsumeInput(session->connection))
            break;
    }
    return session_fail(ES_ECLOSED, PQerrorMessage(session->connection));
}

/* A cancel or a shutdown may also come behind the COMMIT of a procedure. These cannot: read only, rolled
 * back, no such object or right, disk full, and the timeout of a lock. */
static es_err result_fail(const PGresult *result)
{
    static const char *const before_commit[] = {"25006", "40001", "40P01", "42", "53100", "55P03"};
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *severity = PQresultErrorField(result, PG_DIAG_SEVERITY_NONLOCALIZED);
    const bool is_plain_error = state && severity && strcmp(severity, "ERROR") == 0;
    for (size_t i = 0; is_plain_error && i < sizeof before_commit / sizeof *before_commit; i++)
        if (strncmp(state, before_commit[i], strlen(before_commit[i])) == 0)
            return session_fail(ES_EBUSY, PQresultErrorMessage(result));
    return session_fail(ES_ECLOSED, PQresultErrorMessage(result));
}

es_err esi_pq_run(struct esi_pq_session *session, const char *sql, const es_bin *parameters, int count,
                  int64_t deadline_ns)
{
    PQclear(session->result);
    session->result = NULL;
    if (session_is_closed(session))
        return session_fail(ES_EBUSY, "the server has closed the connection");
    if (!session_send(session, sql, parameters, count))
        return session_fail(ES_ECLOSED, PQerrorMessage(session->connection));
    for (;;) {
        const es_err error = session_await_result(session, deadline_ns);
        PGresult *result = error == ES_OK ? PQgetResult(session->connection) : NULL;
        if (!result)
            return error;
        PQclear(session->result);
        session->result = result;
        if (PQresultStatus(result) != PGRES_COMMAND_OK && PQresultStatus(result) != PGRES_TUPLES_OK)
            return result_fail(result);
    }
}
