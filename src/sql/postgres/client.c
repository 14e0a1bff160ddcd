/* client.c - waits for the results of a statement, and gives each error its meaning. The tap enforces the
 * limit of the rows while libpq collects them. On a connection without one, libpq returns them one by one. */
#include "sql/postgres/client.h"

#include <assert.h>
#include <sys/param.h>
#include "sql/postgres/cancel.h"

#define NO_STANDBY "no synchronous standby has confirmed the commit"

/* ---- errors ---- */

static const char *result_field(const PGresult *result, int code)
{
    const char *text = PQresultErrorField(result, code);
    return text ? text : "";
}

static void result_read_status(const PGresult *result, es_sql_status *status)
{
    status->position = (int32_t)strtol(result_field(result, PG_DIAG_STATEMENT_POSITION), NULL, 10);
    snprintf(status->constraint, ESI_SQL_NAME_BYTES, "%s", result_field(result, PG_DIAG_CONSTRAINT_NAME));
    snprintf(status->table, ESI_SQL_NAME_BYTES, "%s", result_field(result, PG_DIAG_TABLE_NAME));
    snprintf(status->column, ESI_SQL_NAME_BYTES, "%s", result_field(result, PG_DIAG_COLUMN_NAME));
}

/* The first two characters of an SQLSTATE are its class: see "PostgreSQL Error Codes" in the manual. */
static es_err result_fail(struct esi_pq_client *c, const PGresult *result)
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
    const char *state = result_field(result, PG_DIAG_SQLSTATE);
    size_t i = 0;
    while (strncmp(*state ? state : "08", errors[i].state, strlen(errors[i].state)) != 0)
        i++;
    if (errors[i].is_lost)
        esi_sql_set_state(&c->common, ESI_SQL_LOST);
    result_read_status(result, &c->common.status);
    return esi_sql_fail(&c->common, errors[i].error, state, esi_pq_result_error(result).text);
}

static es_err client_lose(struct esi_pq_client *c, es_err error, const char *text)
{
    esi_sql_set_state(&c->common, ESI_SQL_LOST);
    return esi_sql_fail(&c->common, error, "", text);
}

static es_err client_fail_too_large(struct esi_pq_client *c)
{
    esi_sql_set_state(&c->common, ESI_SQL_LOST);
    return esi_sql_fail_too_large(&c->common);
}

/* Whatever the server then reports, the outcome counts as unknown: it reports success for a commit whose wait
 * for a standby was cancelled. */
static es_err client_cancel(struct esi_pq_client *c)
{
    esi_sql_set_state(&c->common, ESI_SQL_CANCELLING);
    const bool has_ended = esi_sql_postgres_cancel(&c->session);
    esi_sql_set_state(&c->common, has_ended ? ESI_SQL_RUNNING : ESI_SQL_LOST);
    return esi_sql_fail_stopped(&c->common);
}

/* ---- waiting ---- */

/* As esi_pq_await_result(), but it also stops at the limit, and at the deadline while input keeps arriving. */
static es_err client_read(struct esi_pq_client *c, int64_t deadline_ns)
{
    enum { READS_BETWEEN_CHECKS = 8 };
    for (size_t count = 1;; count++) {
        const es_err error = esi_pq_advance(&c->session, deadline_ns);
        if (esi_pq_tap_is_over_limit(&c->tap))
            return client_fail_too_large(c);
        if (error != ES_EEXIST)
            return error;
        if (count % READS_BETWEEN_CHECKS == 0 && es_now_ns() >= deadline_ns)
            return ES_ETIMEOUT;
    }
}

static es_err client_await_result(struct esi_pq_client *c, int64_t deadline_ns)
{
    const bool watches = !es_pid_is_none(c->common.watched);
    for (;;) {
        const int64_t check_ns = watches ? es_deadline_in_ms(ESI_SQL_WATCH_MS) : deadline_ns;
        const es_err error = client_read(c, MIN(check_ns, deadline_ns));
        if (error == ES_ECLOSED)
            esi_sql_set_state(&c->common, ESI_SQL_LOST);
        if (error != ES_ETIMEOUT)
            return error;
        deadline_ns = esi_sql_extended(deadline_ns);
        if (check_ns >= deadline_ns || esi_sql_is_abandoned(&c->common))
            return client_cancel(c);
    }
}

/* ---- results ---- */

static int64_t result_count_changes(PGresult *result)
{
    const char *tag = PQcmdStatus(result);
    int64_t count = 0;
    if (esi_sql_verb_of(tag) == ESI_SQL_QUERY && !esi_sql_skip_word(&tag, "SELECT"))
        esi_sql_integer_parse(PQcmdTuples(result), &count);
    return count;
}

static void session_hold_result(struct esi_pq_session *session)
{
    PGresult *last = session->result;
    session->result = session->held;
    session->held = last;
}

/* For a result that is not a single row of the caller's. That of a query may be large, and is not held. */
static es_err client_on_result(struct esi_pq_client *c, bool is_query)
{
    struct esi_pq_session *session = &c->session;
    const ExecStatusType status = PQresultStatus(session->result);
    if (status == PGRES_FATAL_ERROR) {
        session_hold_result(session);
        return result_fail(c, session->held);
    }
    if (status == PGRES_EMPTY_QUERY && is_query)
        return es_fail(ES_EINVAL, "PostgreSQL: a query must be one statement");
    if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH)
        return client_lose(c, ES_EINVAL, "COPY cannot use the connection");
    c->common.status.changed_rows = result_count_changes(session->result);
    if (!is_query)
        session_hold_result(session);
    return ES_OK;
}

/* Adds the rows of the session's result, if it has any. `*bytes` and `*count` are totals of the statement. */
static es_err client_add_rows(struct esi_pq_client *c, struct esi_sql_rows *rows, size_t *bytes,
                              size_t *count, int64_t deadline_ns)
{
    enum { ROWS_BETWEEN_CHECKS = 256 };
    PGresult *result = c->session.result;
    const int row_count = PQntuples(result);
    for (int row = 0; row < row_count; row++) {
        *bytes += esi_pq_row_add(rows, result, row);
        if (*bytes > c->common.options.result_bytes_max)
            return client_fail_too_large(c);
        *count += 1;
        if (*count % ROWS_BETWEEN_CHECKS != 0)
            continue;
        if (esi_sql_is_due(deadline_ns, es_now_ns()) || esi_sql_is_abandoned(&c->common))
            return client_cancel(c);
    }
    return ES_OK;
}

es_err esi_pq_client_receive(struct esi_pq_client *c, bool is_sent, int64_t deadline_ns,
                             struct esi_sql_rows *rows)
{
    struct esi_pq_session *session = &c->session;
    PGconn *handle = session->connection;
    const bool needs_single_rows = rows && !c->tap.is_attached;
    es_err error = ES_OK;
    size_t bytes = 0, row_count = 0;
    assert(c->common.state == ESI_SQL_RUNNING);
    session->has_missed_standby = false;
    if (!is_sent || (needs_single_rows && !PQsetSingleRowMode(handle)))
        return client_lose(c, PQstatus(handle) == CONNECTION_OK ? ES_EINVAL : ES_ECLOSED,
                           esi_pq_connection_error(handle).text);
    while (c->common.state != ESI_SQL_LOST) {
        const es_err wait_error = client_await_result(c, deadline_ns);
        if (wait_error != ES_OK)
            return wait_error;
        esi_pq_take_result(session);
        if (session->has_missed_standby)
            return client_lose(c, ES_ECLOSED, NO_STANDBY);
        if (esi_pq_has_all_results(session))
            break;
        if (!session->result)
            continue;
        const es_err rows_error = rows ? client_add_rows(c, rows, &bytes, &row_count, deadline_ns) : ES_OK;
        if (rows_error != ES_OK)
            return rows_error;
        if (error == ES_OK && PQresultStatus(session->result) != PGRES_SINGLE_TUPLE)
            error = client_on_result(c, rows);
    }
    return error;
}
