/* late.c - the transaction of a late HTTP handler gives way to a query that waits, in simulated time. */
#include <engset.h>
#include <engset/sql.h>
#include "bounds.h"
#include "expect.h"
#include "proc/process/handler.h"

enum { PAUSE_MS = 500, WAIT_MS = 2 * PAUSE_MS };

ES_ATOMS(began, result, inserted);
ES_SQL(database, .address = "never_created.db", .size = 2, .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));
ES_SQL(larger, .address = "never_created.db", .size = 4, .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));
ES_SQL(roomy, .address = "never_created.db", .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));

static const es_behaviour *handlers_database = &database;

static es_err run(const char *sql)
{
    return es_sql_run(handlers_database, WAIT_MS, sql, es_nil(), NULL);
}

static int64_t row_count(void)
{
    es_term rows = es_nil();
    EXPECT_INT(es_sql_run(handlers_database, WAIT_MS, "SELECT n FROM t", es_nil(), &rows), ES_OK);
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
        esi_handler_mark_late(handler.id);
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
        esi_handler_mark_late(handler.id);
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
    esi_handler_mark_late(handler.id);
    es_sleep(10 * WAIT_MS);
    EXPECT_INT(row_count(), 0);
    EXPECT_INT(run_in(handler, "COMMIT"), ES_OK);
    EXPECT_INT(row_count(), 1);
}

SIMULATED_STORY(a_handler_keeps_it_while_it_is_on_time, "")
{
    es_start(&database, 0);
    const es_pid handler = start_transaction();
    EXPECT_INT(run("INSERT INTO t VALUES (2)"), ES_ETIMEOUT);
    EXPECT_INT(run_in(handler, "COMMIT"), ES_OK);
    EXPECT_INT(row_count(), 1);
}

static void inserts(es_term parent)
{
    const es_err error =
        es_sql_run(handlers_database, 100 * WAIT_MS, "INSERT INTO t VALUES (2)", es_nil(), NULL);
    es_send(parent, ES_TUPLE(inserted, (int)error));
}

/* With the larger database the other query has a connection, and waits for the write lock. */
static void expect_rollback_only_after_a_pause(const es_behaviour *which)
{
    handlers_database = which;
    es_start(which, 0);
    const es_pid handler = start_transaction();
    esi_handler_mark_late(handler.id);
    es_spawn_link(inserts, es_self());
    for (int i = 0; i < 10; i++) {
        es_sleep(PAUSE_MS - 1);
        EXPECT_INT(run_in(handler, "INSERT INTO t VALUES (1)"), ES_OK);
    }
    const int64_t paused_ns = es_now_ns();
    EXPECT(got(ES_TUPLE(inserted, ES_OK)));
    const int64_t paused_ms = (es_now_ns() - paused_ns) / 1000000;
    EXPECT_COMPARE(paused_ms, >=, PAUSE_MS);
    EXPECT_COMPARE(paused_ms, <, PAUSE_MS + 100);
    EXPECT_INT(run_in(handler, "COMMIT"), ES_ECLOSED);
    EXPECT_INT(row_count(), 1);
    handlers_database = &database;
}

SIMULATED_STORY(it_gives_up_its_connection_only_after_a_pause_of_half_a_second, "")
{
    expect_rollback_only_after_a_pause(&database);
}

SIMULATED_STORY(it_gives_up_the_write_lock_only_after_such_a_pause, "")
{
    expect_rollback_only_after_a_pause(&larger);
}

SIMULATED_STORY(a_transaction_without_the_write_lock_stays_while_others_wait_for_that, "")
{
    handlers_database = &roomy;
    es_start(&roomy, 0);
    const es_pid reader = es_spawn(handler_main, es_self());
    EXPECT_INT(run_in(reader, "BEGIN DEFERRED"), ES_OK);
    EXPECT_INT(run_in(reader, "SELECT n FROM t"), ES_OK);
    esi_handler_mark_late(reader.id);
    const es_pid writer = start_transaction();
    EXPECT_INT(run("INSERT INTO t VALUES (2)"), ES_ETIMEOUT);
    EXPECT_INT(run_in(writer, "COMMIT"), ES_OK);
    EXPECT_INT(run_in(reader, "COMMIT"), ES_OK);
    handlers_database = &database;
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
    esi_handler_mark_late(holder.id);
    esi_handler_mark_late(waiter.id);
    EXPECT_INT(es_sql_run(&larger, WAIT_MS, "INSERT INTO t VALUES (2)", es_nil(), NULL), ES_OK);
    EXPECT_GONE(waiter);
}
