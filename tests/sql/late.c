/* late.c - the transaction of a late HTTP handler gives way to a query that waits, in simulated time. */
#include <engset.h>
#include <engset/sql.h>
#include "bounds.h"
#include "expect.h"
#include "proc/process/handler.h"

enum { WAIT_MS = 500 };

ES_ATOMS(began, result);
ES_SQL(database, .address = "never_created.db", .size = 2, .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));
ES_SQL(larger, .address = "never_created.db", .size = 4, .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));

static es_err run(const char *sql)
{
    return es_sql_run(&database, WAIT_MS, sql, es_nil(), NULL);
}

static int64_t row_count(void)
{
    es_term rows = es_nil();
    EXPECT_INT(es_sql_run(&database, WAIT_MS, "SELECT n FROM t", es_nil(), &rows), ES_OK);
    return (int64_t)es_list_length(rows);
}

/* Runs each statement that it receives, and reports the result. */
static void handler_main(es_term parent)
{
    static const char route;
    es_bin sql;
    esi_handler_begin(es_self().id, &route, NULL);
    for (;;) {
        es_receive {
            es_case(&sql)
                es_send(parent, ES_TUPLE(result, (int)run((const char *)sql.data)));
        }
    }
}

static es_err run_in(es_pid handler, const char *sql)
{
    int error = ES_EINVAL;
    es_send(handler, es_bytes(sql, strlen(sql) + 1));
    EXPECT(got(ES_TUPLE(result, &error)));
    return (es_err)error;
}

static es_pid start_transaction(void)
{
    const es_pid handler = es_spawn(handler_main, es_self());
    EXPECT_INT(run_in(handler, "BEGIN"), ES_OK);
    EXPECT_INT(run_in(handler, "INSERT INTO t VALUES (1)"), ES_OK);
    return handler;
}

SIMULATED_STORY(it_is_rolled_back_and_none_of_its_statements_runs_outside_it, "")
{
    es_start(&database, 0);
    for (int round = 1; round <= 2; round++) {
        const es_pid handler = start_transaction();
        esi_handler_mark_late(handler.id, true);
        EXPECT_INT(run("BEGIN"), ES_OK);
        EXPECT_INT(run("INSERT INTO t VALUES (2)"), ES_OK);
        EXPECT_INT(run_in(handler, "INSERT INTO t VALUES (3)"), ES_ECLOSED);
        EXPECT_INT(run_in(handler, "INSERT INTO t VALUES (4)"), ES_EINVAL);
        EXPECT_INT(run_in(handler, "COMMIT"), ES_EINVAL);
        EXPECT_INT(run("COMMIT"), ES_OK);
        EXPECT_INT(row_count(), round);
    }
}

SIMULATED_STORY(its_commit_or_rollback_does_not_end_the_next_transaction, "")
{
    es_start(&database, 0);
    for (int round = 1; round <= 2; round++) {
        const es_pid handler = start_transaction();
        esi_handler_mark_late(handler.id, true);
        const es_pid next = start_transaction();
        EXPECT_INT(run_in(handler, round == 1 ? "COMMIT" : "ROLLBACK"), round == 1 ? ES_ECLOSED : ES_OK);
        EXPECT_INT(run_in(next, "COMMIT"), ES_OK);
        EXPECT_INT(row_count(), round);
    }
}

SIMULATED_STORY(it_may_commit_while_no_query_waits_for_its_connection, "")
{
    es_start(&database, 0);
    const es_pid handler = start_transaction();
    esi_handler_mark_late(handler.id, true);
    es_sleep(10 * WAIT_MS);
    EXPECT_INT(row_count(), 0);
    EXPECT_INT(run_in(handler, "COMMIT"), ES_OK);
    EXPECT_INT(row_count(), 1);
}

SIMULATED_STORY(a_handler_keeps_it_while_it_is_on_time_or_has_no_late_max, "")
{
    es_start(&database, 0);
    const es_pid handler = start_transaction();
    EXPECT_INT(run("INSERT INTO t VALUES (2)"), ES_ETIMEOUT);
    esi_handler_mark_late(handler.id, false);
    EXPECT(run("INSERT INTO t VALUES (2)") != ES_OK);
    EXPECT_INT(run_in(handler, "COMMIT"), ES_OK);
    EXPECT_INT(row_count(), 1);
}

static void waits_for_write_lock(void)
{
    static const char route;
    esi_handler_begin(es_self().id, &route, NULL);
    EXPECT_INT(es_sql_run(&larger, 100 * WAIT_MS, "INSERT INTO t VALUES (1)", es_nil(), NULL), ES_OK);
}

static void holds_write_lock(void)
{
    static const char route;
    esi_handler_begin(es_self().id, &route, NULL);
    EXPECT_INT(es_sql_run(&larger, WAIT_MS, "BEGIN IMMEDIATE", es_nil(), NULL), ES_OK);
    waits();
}

/* The statement gets the first connection of the two for writers. */
SIMULATED_STORY(a_late_statement_outside_a_transaction_does_not_shield_it, "")
{
    es_start(&larger, 0);
    EXPECT_INT(es_sql_run(&larger, WAIT_MS, "BEGIN DEFERRED", es_nil(), NULL), ES_OK);
    const es_pid holder = es_spawn(holds_write_lock);
    es_sleep(WAIT_MS);
    EXPECT_INT(es_sql_run(&larger, WAIT_MS, "ROLLBACK", es_nil(), NULL), ES_OK);
    es_sleep(WAIT_MS);
    const es_pid waiter = es_spawn(waits_for_write_lock);
    es_sleep(WAIT_MS);
    esi_handler_mark_late(holder.id, true);
    esi_handler_mark_late(waiter.id, true);
    EXPECT_INT(es_sql_run(&larger, WAIT_MS, "INSERT INTO t VALUES (2)", es_nil(), NULL), ES_OK);
    EXPECT_GONE(waiter);
}
