/* query.c - runs in the caller: borrows a worker for one statement, or for one transaction.
 *
 * It gives both databases PostgreSQL's rule for a transaction in which a statement has failed: only a rollback
 * succeeds. That also holds when the transaction has lost its connection or its worker. So no statement that was
 * written for a transaction ever runs outside it. It gives both SQLite's rule for a BEGIN inside a transaction and a
 * COMMIT outside: they fail. PostgreSQL only warns, so a repeated COMMIT would report lost work as done. */
#include "sql/worker.h"

/* A worker keeps its deadline by itself, unless it hangs in a call of the kernel. */
enum { GRACE_MS = 1000 };

/* What a process has of a database. It is in the process's list while the transaction is open. */
struct loan {
    struct loan *next;
    es_atom pool;
    es_pid worker; /* ES_NO_PID: the transaction has lost it */
    bool is_open, has_failed;
};

static const char loans_key;

/* VERB_ROLLBACK_TO is each rollback after which a transaction may be open: to a savepoint, or AND CHAIN. */
enum verb { VERB_OTHER, VERB_BEGIN, VERB_COMMIT, VERB_ROLLBACK, VERB_ROLLBACK_TO };

static enum verb verb_of(const char *sql)
{
    if (esi_sql_skip_word(&sql, "BEGIN") || esi_sql_skip_word(&sql, "START"))
        return VERB_BEGIN;
    if (esi_sql_skip_word(&sql, "COMMIT") || esi_sql_skip_word(&sql, "END"))
        return esi_sql_skip_word(&sql, "PREPARED") ? VERB_OTHER : VERB_COMMIT;
    if (!esi_sql_skip_word(&sql, "ROLLBACK"))
        return VERB_OTHER;
    if (!esi_sql_skip_word(&sql, "TRANSACTION"))
        esi_sql_skip_word(&sql, "WORK");
    return esi_sql_is_over(sql) ? VERB_ROLLBACK : VERB_ROLLBACK_TO;
}

/* Only a lack of memory fails these calls. The end of the caller then frees its worker. */
static void query_must(es_err error)
{
    if (error != ES_OK)
        es_exit(es_am_system_limit);
}

/* ---- the list ---- */

/* The first node has no loan. */
static struct loan *loans_get(void)
{
    struct loan *head = es_get_specific(&loans_key);
    if (!head) {
        head = es_alloc(sizeof *head);
        query_must(es_set_specific(&loans_key, head));
    }
    return head;
}

static struct loan *loan_find(es_atom pool)
{
    struct loan *loan = es_get_specific(&loans_key);
    while (loan && !es_atom_equal(loan->pool, pool))
        loan = loan->next;
    return loan;
}

static void loan_keep(const struct loan *loan)
{
    struct loan *head = loans_get(), *kept = es_alloc(sizeof *kept);
    *kept = *loan;
    kept->next = head->next;
    head->next = kept;
}

static void loan_free(struct loan *loan)
{
    struct loan *before = loans_get();
    while (before->next != loan)
        before = before->next;
    before->next = loan->next;
    es_free(loan);
}

/* ---- the worker ---- */

static es_err loan_take(struct loan *loan, const char *database, int64_t deadline_ns)
{
    const es_err error = es_pool_take(loan->pool, esi_sql_ms_until(deadline_ns), &loan->worker);
    if (error == ES_ECLOSED)
        return es_fail(error, "%s does not run: start it before its first query", database);
    if (error == ES_EFULL)
        return es_fail(error, "too many queries wait for a connection of %s", database);
    if (error == ES_ETIMEOUT)
        return es_fail(error, "no connection of %s was free in time", database);
    return error;
}

static void loan_give(struct loan *loan)
{
    if (!es_pid_is_none(loan->worker))
        query_must(es_pool_give(loan->pool, loan->worker));
    loan->worker = ES_NO_PID;
}

/* Does not wait: the worker gets the rollback before the next query of any caller. */
static void loan_roll_back(struct loan *loan)
{
    if (!es_pid_is_none(loan->worker))
        query_must(es_cast(loan->worker, ES_TUPLE(es_am_rollback, es_self())));
    loan_give(loan);
}

/* Gives the worker back, unless it is in a transaction afterwards. */
static es_err loan_call(struct loan *loan, const char *sql, es_term parameters, int64_t deadline_ns,
                        es_term *rows)
{
    es_term answer = es_none(), result;
    es_bin detail;
    int code;
    bool is_in_transaction = false;
    es_err error =
        es_try_call(loan->worker, ES_TUPLE(query, sql, parameters, deadline_ns, es_self(), loan->is_open),
                    esi_sql_ms_until(deadline_ns) + GRACE_MS, &answer);
    if (error != ES_OK || !es_match(answer, ES_TUPLE(&code, &result, &is_in_transaction))) {
        es_drop(answer);
        query_must(es_send_exit(loan->worker, es_am_shutdown)); /* the pool replaces it */
        loan->worker = ES_NO_PID;
        return error == ES_ECLOSED ? es_fail(error, "the connection to the database has ended") : error;
    }
    if (!is_in_transaction)
        loan_give(loan);
    if (es_get_bin(result, &detail))
        error = es_fail((es_err)code, "%.*s", (int)detail.size, (const char *)detail.data);
    else if (rows)
        *rows = es_keep(result);
    es_drop(answer);
    return error;
}

/* ---- a statement ---- */

static es_err query_alone(es_atom pool, const char *database, const char *sql, es_term parameters,
                          int64_t deadline_ns, es_term *rows)
{
    const enum verb verb = verb_of(sql);
    if (verb == VERB_COMMIT)
        return es_fail(ES_EINVAL, "there is no transaction to commit");
    if (verb == VERB_ROLLBACK) {
        if (rows)
            *rows = es_nil();
        return ES_OK;
    }
    struct loan loan = {.pool = pool};
    es_err error = loan_take(&loan, database, deadline_ns);
    if (error == ES_OK)
        error = loan_call(&loan, sql, parameters, deadline_ns, rows);
    loan.is_open = error == ES_OK && !es_pid_is_none(loan.worker);
    if (loan.is_open)
        loan_keep(&loan);
    else
        loan_roll_back(&loan);
    return error;
}

static es_err query_in_transaction(struct loan *loan, const char *sql, es_term parameters,
                                   int64_t deadline_ns, es_term *rows)
{
    const enum verb verb = verb_of(sql);
    const bool may_recover = verb == VERB_ROLLBACK_TO && !es_pid_is_none(loan->worker);
    es_err error = ES_OK;
    if (verb != VERB_ROLLBACK && loan->has_failed && !may_recover)
        error = es_fail(ES_EINVAL, "an earlier statement of the transaction has failed: %s",
                        verb == VERB_COMMIT ? "it is rolled back" : "end it with ROLLBACK");
    else if (verb == VERB_BEGIN)
        error = es_fail(ES_EINVAL, "a transaction is open already: use SAVEPOINT inside it");
    else if (verb != VERB_ROLLBACK)
        error = loan_call(loan, sql, parameters, deadline_ns, rows);
    else if (rows)
        *rows = es_nil();
    loan->has_failed = error != ES_OK;
    const bool has_ended = error == ES_OK ? es_pid_is_none(loan->worker) : verb == VERB_COMMIT;
    if (has_ended || verb == VERB_ROLLBACK) {
        loan_roll_back(loan); /* SQLite's transaction stays after a COMMIT that has failed */
        loan_free(loan);
    }
    return error;
}

es_err es_sql_run(const es_behaviour *database, int64_t timeout_ms, const char *sql, es_term parameters,
                  es_term *rows)
{
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "only a process may query a database");
    if (!sql || (timeout_ms < 0 && timeout_ms != ES_INFINITY))
        return es_fail(ES_EINVAL, "the statement is NULL, or the timeout is negative");
    const int64_t deadline_ns = esi_sql_deadline_in_ms(timeout_ms);
    es_atom pool;
    es_err error = esi_sql_pool_name(database->name, &pool);
    if (error != ES_OK)
        return error;
    struct loan *loan = loan_find(pool);
    if (loan)
        return query_in_transaction(loan, sql, parameters, deadline_ns, rows);
    return query_alone(pool, database->name, sql, parameters, deadline_ns, rows);
}

bool es_sql_is_in_transaction(const es_behaviour *database)
{
    es_atom pool;
    return esi_sql_pool_name(database->name, &pool) == ES_OK && loan_find(pool);
}
