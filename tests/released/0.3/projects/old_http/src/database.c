/* database.c - runs the queries of a request.
 *
 * It runs in the request's process, which borrows a worker from the pool. */
#include "database.h"
#include "worker.h"

ES_ATOMS(database, abandoned, query_failed, bad_parameter, bad_column);

/* The worker that a request has: during a query, and during a transaction. */
struct lease {
    es_pid worker;
    bool is_in_query;
    bool must_interrupt; /* only its end stops the worker's query */
};

/* ---- the worker ---- */

/* The destructor of a lease. It runs before the pool learns of the request's end, and lends the worker again. */
static void lease_abandon(void *resource)
{
    const struct lease *lease = resource;
    if (es_pid_is_none(lease->worker))
        return;
    if (lease->is_in_query && lease->must_interrupt)
        es_send_exit(lease->worker, ES_TUPLE(es_am_shutdown, abandoned));
    else
        es_cast(lease->worker, rollback);
}

static struct lease *lease_of(struct request *request)
{
    if (!request->lease) {
        request->lease = es_alloc(sizeof *request->lease);
        request->lease->must_interrupt = database_is_postgres();
        es_must(es_own(request->lease, lease_abandon));
    }
    return request->lease;
}

/* Returns the answer of a worker. No wait has a limit of its own: connection.c ends the request in time. */
static es_term lease_call(struct lease *lease, es_term call)
{
    for (;;) {
        const bool is_new = es_pid_is_none(lease->worker);
        if (is_new && es_pool_take(database, ES_INFINITY, &lease->worker) != ES_OK)
            request_refuse(503, "too many requests wait for the database");
        es_term answer = es_none();
        lease->is_in_query = true;
        const es_err error = es_try_call(lease->worker, call, ES_INFINITY, &answer);
        lease->is_in_query = false;
        if (error == ES_OK)
            return answer;
        /* A worker that an earlier request has abandoned ends before it reads this call. */
        const bool is_unread = error == ES_ECLOSED && (es_is(answer, es_am_noproc) ||
                                                       es_match(answer, ES_TUPLE(es_am_shutdown, abandoned)));
        if (!is_new || !is_unread)
            es_exit(ES_TUPLE(query_failed, es_last_detail()));
        lease->worker = ES_NO_PID;
    }
}

/* The lease forgets the worker first: after a kill in between, it would roll back the work of another request. */
static void lease_give_back(struct lease *lease)
{
    const es_pid worker = lease->worker;
    lease->worker = ES_NO_PID;
    es_pool_give(database, worker);
}

/* ---- values ---- */

static void parameters_check(es_term parameters)
{
    int64_t integer;
    double real;
    bool truth;
    es_bin text;
    for (es_term value; es_get_cons(parameters, &value, &parameters);) {
        if (es_match(value, &text)) {
            json_t *string = json_stringn((const char *)text.data, text.size);
            if (!string || memchr(text.data, 0, text.size))
                request_refuse(400, "a text is not UTF-8, or has a zero byte");
            json_decref(string);
        } else if (!es_match(value, &integer) && !es_match(value, &real) && !es_match(value, &truth) &&
                   !es_is(value, null)) {
            es_exit(ES_TUPLE(bad_parameter, value));
        }
    }
}

/* NULL: it is a binary that is not UTF-8. */
static json_t *json_from_value(es_term value)
{
    int64_t integer;
    double real;
    bool truth;
    es_bin text;
    if (es_match(value, &integer))
        return json_integer(integer);
    if (es_match(value, &real))
        return json_real(real);
    if (es_match(value, &truth))
        return json_boolean(truth);
    if (es_match(value, &text))
        return json_stringn((const char *)text.data, text.size);
    return json_null();
}

static json_t *json_from_rows(es_term rows)
{
    json_t *array = json_array();
    for (es_term row; es_get_cons(rows, &row, &rows);) {
        json_t *object = json_object();
        es_bin name;
        es_term value;
        for (es_term pair; es_get_cons(row, &pair, &row) && es_match(pair, ES_TUPLE(&name, &value));)
            if (json_object_setn_new(object, (const char *)name.data, name.size, json_from_value(value)) != 0)
                es_exit(ES_TUPLE(bad_column, name, "is not UTF-8"));
        json_array_append_new(array, object);
    }
    return array;
}

/* ---- a query ---- */

/* The database's own words may show data of others, so no client gets them. */
static _Noreturn void query_fail(es_term result)
{
    if (es_match(result, ES_TUPLE(invalid, ES_ANY)))
        request_refuse(400, "a value does not fit into the database");
    if (es_match(result, ES_TUPLE(conflict, ES_ANY)))
        request_refuse(409, "this conflicts with the data that are stored");
    if (es_match(result, ES_TUPLE(unavailable, ES_ANY)))
        request_refuse(503, "the database is not available");
    es_exit(result);
}

json_t *database_run(struct request *request, const char *sql, es_term parameters)
{
    parameters_check(parameters);
    struct lease *lease = lease_of(request);
    const es_bin statement = es_bytes(sql, strlen(sql) + 1);
    es_term answer = lease_call(lease, es_lend(ES_TUPLE(query, statement, parameters, request->deadline_ns)));
    es_term result, rows;
    bool is_in_transaction;
    if (!es_match(answer, ES_TUPLE(&result, &is_in_transaction)))
        es_exit(ES_TUPLE(query_failed, answer));
    if (!is_in_transaction)
        lease_give_back(lease);
    if (!es_match(result, ES_TUPLE(es_am_ok, &rows)))
        query_fail(result);
    json_t *array = json_from_rows(rows);
    es_drop(answer);
    return array;
}
