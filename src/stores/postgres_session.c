/* postgres_session.c - drives the asynchronous calls of libpq, and says what an error means for a commit. */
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
    const int fd = PQsocket(session->connection);
    /* PQconnectPoll() needs a socket that is ready. */
    const int64_t ready = PQstatus(session->connection) == CONNECTION_OK
                              ? esi_wait_fd_unchecked(fd, events, deadline_ns)
                              : es_wait_fd(fd, events, deadline_ns);
    if (ready >= 0)
        return ES_OK;
    return es_fail(ready == ES_ETIMEOUT ? ES_ETIMEOUT : ES_ECLOSED,
                   "PostgreSQL: no answer from %.100s, port %s: %s", PQhost(session->connection),
                   PQport(session->connection), es_strerror((es_err)ready));
}

/* ---- connecting ---- */

/* When the wait for a synchronous standby is cancelled, the server reports success, and only warns. The text of
 * the warning depends on its language, and its source file does not. libpq would print the other notices; an error
 * that matters comes again with the next statement. */
static void session_on_notice(void *argument, const PGresult *notice)
{
    struct esi_pq_session *session = argument;
    const char *severity = PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
    const char *file = PQresultErrorField(notice, PG_DIAG_SOURCE_FILE);
    session->has_notice = true;
    if (severity && strcmp(severity, "WARNING") == 0 && (!file || strstr(file, "syncrep")))
        session->has_missed_standby = true;
}

/* A step may look up a name, read files and compute a hash, so it gets a thread. */
es_err esi_pq_open(struct esi_pq_session *session, const char *const *keywords, const char *const *values,
                   int64_t deadline_ns)
{
    ES_BLOCKING {
        session->connection = PQconnectStartParams(keywords, values, false);
    }
    if (!session->connection)
        return session_fail(ES_ENOMEM, "no memory for a connection");
    (void)PQsetNoticeReceiver(session->connection, session_on_notice, session); /* it returns the last one */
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
    PQclear(session->held);
    PQfinish(session->connection);
    *session = (struct esi_pq_session){0};
}

/* ---- statements ---- */

/* A server that has closed the connection reads nothing more. To notice that first saves an unknown
 * outcome. */
bool esi_pq_is_closed(const struct esi_pq_session *session)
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

es_err esi_pq_await_result(const struct esi_pq_session *session, int64_t deadline_ns)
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

/* A cancel or a shutdown may also come behind the COMMIT of a procedure. The errors of this table cannot. */
static es_err result_fail(const PGresult *result)
{
    static const struct {
        const char *state;
        es_err error;
    } before_commit[] = {
        {"25006", ES_EBUSY},  /* read only */
        {"40001", ES_ETAKEN}, /* failure of serialization */
        {"40P01", ES_ETAKEN}, /* deadlock */
        {"42", ES_EBUSY},     /* no such object or right */
        {"53100", ES_EBUSY},  /* disk full */
        {"55P03", ES_ETAKEN}, /* timeout of a lock */
    };
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *severity = PQresultErrorField(result, PG_DIAG_SEVERITY_NONLOCALIZED);
    const bool is_plain_error = state && severity && strcmp(severity, "ERROR") == 0;
    for (size_t i = 0; is_plain_error && i < sizeof before_commit / sizeof *before_commit; i++)
        if (strncmp(state, before_commit[i].state, strlen(before_commit[i].state)) == 0)
            return session_fail(before_commit[i].error, PQresultErrorMessage(result));
    return session_fail(ES_ECLOSED, PQresultErrorMessage(result));
}

es_err esi_pq_run(struct esi_pq_session *session, const char *sql, const es_bin *parameters, int count,
                  int64_t deadline_ns)
{
    PQclear(session->result);
    session->result = NULL;
    session->has_missed_standby = false;
    if (esi_pq_is_closed(session))
        return session_fail(ES_EBUSY, "the server has closed the connection");
    if (!session_send(session, sql, parameters, count))
        return session_fail(ES_ECLOSED, PQerrorMessage(session->connection));
    for (;;) {
        const es_err error = esi_pq_await_result(session, deadline_ns);
        PGresult *result = error == ES_OK ? PQgetResult(session->connection) : NULL;
        if (session->has_missed_standby) {
            PQclear(result);
            return session_fail(ES_ECLOSED, "no synchronous standby has confirmed the commit");
        }
        if (!result)
            return error;
        PQclear(session->result);
        session->result = result;
        if (PQresultStatus(result) != PGRES_COMMAND_OK && PQresultStatus(result) != PGRES_TUPLES_OK)
            return result_fail(result);
    }
}
