/* worker.c - runs the statements of one caller at a time. It connects at its first query, and again after a loss.
 *
 * It monitors the caller while that has a transaction. The pool may learn of the caller's end first, and lend the
 * worker again: so a query that does not continue the transaction also rolls it back. */
#include "sql/worker.h"

enum { ROLLBACK_MS = 1000 };

typedef struct {
    es_atom database;
    struct esi_sql_connection *connection; /* NULL: there is none */
    int64_t idle_ms;
    es_pid caller; /* of the open transaction; ES_NO_PID: there is none */
    es_ref monitor;
    bool has_failed;      /* the last statement */
    bool was_unreachable; /* the log has the cause already */
} worker;

/* ---- the connection ---- */

static void worker_disconnect(worker *self)
{
    if (self->connection)
        esi_sql_close(self->connection);
    self->connection = NULL;
}

static es_err worker_open(worker *self, es_term answer, int64_t deadline_ns)
{
    es_bin text;
    size_t result_bytes_max;
    if (es_get_bin(answer, &text))
        return es_fail(ES_EBUSY, "%.*s", (int)text.size, (const char *)text.data);
    if (!es_match(answer, ES_TUPLE(&text, &result_bytes_max, &self->idle_ms)))
        es_exit(es_am_badmatch);
    char *address = esi_sql_string(text);
    const es_err error = esi_sql_open(address, result_bytes_max, deadline_ns, &self->connection);
    es_free(address);
    return error;
}

static es_err worker_connect(worker *self, int64_t deadline_ns)
{
    es_term answer = es_none();
    es_err error = es_try_call(self->database, ES_TUPLE(es_am_connect, deadline_ns),
                               esi_sql_ms_until(deadline_ns), &answer);
    if (error == ES_OK)
        error = worker_open(self, answer, deadline_ns);
    else if (error == ES_ETIMEOUT)
        error = es_fail(ES_EBUSY, "the process of the database has not answered: it may run migrations");
    es_drop(answer);
    if (error != ES_OK && !self->was_unreachable)
        es_log(ES_LOG_WARNING, "sql: %s is not available: %s", es_atom_text(self->database),
               es_last_detail());
    self->was_unreachable = error != ES_OK;
    return error;
}

/* ---- the transaction ---- */

static bool worker_has_transaction(const worker *self)
{
    return !es_pid_is_none(self->caller);
}

static void worker_set_caller(worker *self, es_pid caller)
{
    if (es_pid_equal(self->caller, caller))
        return;
    if (worker_has_transaction(self))
        es_demonitor(self->monitor, ES_DEMONITOR_FLUSH);
    self->caller = caller;
    if (worker_has_transaction(self))
        self->monitor = es_monitor(caller);
}

static void worker_roll_back(worker *self)
{
    struct esi_sql_connection *connection = self->connection;
    if (connection->driver->run_script(connection, "ROLLBACK", esi_sql_deadline_in_ms(ROLLBACK_MS)) != ES_OK)
        worker_disconnect(self);
    worker_set_caller(self, ES_NO_PID);
}

/* A caller that has got an error knows that its work is lost. */
static void worker_abandon(worker *self, const char *cause)
{
    char caller[ESI_SQL_TIME_BYTES];
    es_print(caller, sizeof caller, es_lend(self->caller));
    if (!self->has_failed)
        es_log(ES_LOG_ERROR,
               "sql: a transaction in %s is rolled back: the process %s %s. End it with COMMIT or ROLLBACK",
               es_atom_text(self->database), caller, cause);
    worker_roll_back(self);
}

/* ---- the server ---- */

static es_answer worker_wait(const worker *self)
{
    return es_with_timeout(es_noreply(), worker_has_transaction(self) ? self->idle_ms : ES_INFINITY);
}

static es_err worker_run(worker *self, es_bin statement, es_term parameters, int64_t deadline_ns,
                         es_term *rows)
{
    if (es_now_ns() >= deadline_ns)
        return es_fail(ES_ETIMEOUT, "the time was over before the statement began");
    if (self->connection && !worker_has_transaction(self) &&
        self->connection->driver->is_lost(self->connection))
        worker_disconnect(self);
    es_err error = self->connection ? ES_OK : worker_connect(self, deadline_ns);
    if (error != ES_OK)
        return error;
    char *sql = esi_sql_string(statement);
    error = esi_sql_execute(self->connection, sql, parameters, deadline_ns, rows);
    es_free(sql);
    if (error != ES_OK && self->connection->driver->is_lost(self->connection))
        worker_disconnect(self);
    return error;
}

static es_answer worker_call(worker *self, es_term request, es_from from)
{
    es_bin statement;
    es_term parameters, rows = es_none();
    int64_t deadline_ns;
    es_pid caller;
    bool continues;
    if (!es_match(request, ES_TUPLE(query, &statement, &parameters, &deadline_ns, &caller, &continues)))
        return es_unknown(request);
    if (worker_has_transaction(self) && !continues)
        worker_abandon(self, "has ended");
    const es_err error = worker_run(self, statement, parameters, deadline_ns, &rows);
    const bool is_open = self->connection && self->connection->driver->is_in_transaction(self->connection);
    if (error == ES_OK)
        es_must(es_reply_to(from, ES_TUPLE((int)error, rows, is_open)));
    else
        es_must(es_reply_to(from, ES_TUPLE((int)error, es_last_detail(), is_open)));
    es_drop(rows);
    self->has_failed = error != ES_OK;
    worker_set_caller(self, is_open ? caller : ES_NO_PID);
    return worker_wait(self);
}

static es_answer worker_cast(worker *self, es_term message)
{
    if (worker_has_transaction(self) && es_match(message, ES_TUPLE(es_am_rollback, self->caller)))
        worker_roll_back(self);
    return worker_wait(self);
}

static es_answer worker_info(worker *self, es_term message)
{
    if (worker_has_transaction(self) &&
        es_match(message, ES_TUPLE(es_am_DOWN, self->monitor, ES_ANY, ES_ANY, ES_ANY)))
        worker_abandon(self, "has ended");
    return worker_wait(self);
}

/* Only its end takes the worker from the caller. The pool starts another. */
static es_answer worker_timeout(worker *self)
{
    worker_abandon(self, "has sent no statement within .transaction_idle_ms");
    return es_stop(es_am_normal);
}

static es_answer worker_init(worker *self, es_term args)
{
    return es_get_atom(args, &self->database) ? es_ok() : es_stop(es_am_badarg);
}

ES_SERVER(esi_sql_worker, worker, .init = worker_init, .call = worker_call, .cast = worker_cast,
          .info = worker_info, .timeout = worker_timeout);
