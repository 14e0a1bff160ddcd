/* cancel.c - sends cancel requests until the statement has ended.
 *
 * A request names a connection and no statement. So the next statement must wait until the server has closed the
 * request's own connection, as PQcancel() does. That blocks without a limit, so it has a process and a thread. */
#include "sql/postgres/cancel.h"

#include <sys/param.h>
#include "sql/driver.h"

enum { CANCEL_MS = 800, REPEAT_MS = 50, ERROR_BYTES = 256 };

static void request_free(void *request)
{
    PQfreeCancel(request);
}

static void canceller_main(es_term args)
{
    char error[ERROR_BYTES];
    uintptr_t address;
    es_pid worker;
    bool is_sent;
    if (!es_match(args, ES_TUPLE(&worker, &address)))
        es_exit(es_am_badarg);
    PGcancel *request = (PGcancel *)address;
    es_must(es_own(request, request_free));
    ES_BLOCKING {
        is_sent = PQcancel(request, error, sizeof error);
    }
    es_send(worker, ES_TUPLE(es_self(), is_sent));
}

static bool session_request_cancel(const struct esi_pq_session *session, int64_t deadline_ns)
{
    PGcancel *request = PQgetCancel(session->connection);
    if (!request)
        return false;
    const es_pid canceller = es_spawn_opt(ES_WITH(.label = "sql: cancel"), canceller_main,
                                          ES_TUPLE(es_self(), (uintptr_t)request));
    bool is_sent = false;
    if (es_pid_is_none(canceller)) {
        request_free(request);
        return false;
    }
    es_receive {
        es_case(ES_TUPLE(canceller, &is_sent)) {
        }
        es_after(esi_sql_ms_until(deadline_ns)) {
        }
    }
    return is_sent;
}

/* ES_ETIMEOUT: the statement has not ended. */
static es_err session_discard_results(struct esi_pq_session *session, int64_t deadline_ns)
{
    do {
        const es_err error =
            es_now_ns() < deadline_ns ? esi_pq_await_result(session, deadline_ns) : ES_ETIMEOUT;
        if (error != ES_OK)
            return error;
        esi_pq_take_result(session);
        if (PQstatus(session->connection) != CONNECTION_OK)
            return ES_ECLOSED;
    } while (!esi_pq_has_all_results(session));
    return ES_OK;
}

/* The server ignores a request that arrives before its statement. */
bool esi_sql_postgres_cancel(struct esi_pq_session *session)
{
    const int64_t deadline_ns = es_deadline_in_ms(CANCEL_MS);
    es_err error = ES_ETIMEOUT;
    for (int64_t wait_ms = REPEAT_MS; error == ES_ETIMEOUT && es_now_ns() < deadline_ns; wait_ms *= 2) {
        if (!session_request_cancel(session, deadline_ns))
            return false;
        const int64_t repeat_ns = es_deadline_in_ms(wait_ms);
        error = session_discard_results(session, MIN(repeat_ns, deadline_ns));
    }
    return error == ES_OK;
}
