/* routes.c - how HTTP routes share a saturated pool, in simulated time. */
#include <engset.h>
#include <engset/sql.h>
#include "bounds.h"
#include "expect.h"
#include "proc/process/handler.h"

enum { SIZE = 8, FLOOD = 10 * SIZE, WORK_MS = 100, PAUSE_MS = 500, TICK_MS = 10, LONG_MS = 60000 };
enum route { BUSY_ROUTE, OTHER_ROUTE, NO_ROUTE, ROUTE_COUNT };

ES_ATOMS(began, committed, hold);
ES_ATOM(pool, "database/pool");
ES_SQL(database, .address = "never_created.db", .size = SIZE, .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));

static void become_handler(enum route route)
{
    static const char routes[ROUTE_COUNT];
    if (route != NO_ROUTE)
        esi_handler_begin(es_self().id, &routes[route], NULL);
}

/* Reports when it has a connection, and keeps that for `work_ms`. If that is ES_INFINITY, it is late. */
static void handler_main(es_term args)
{
    es_pid parent;
    int route, serial;
    int64_t work_ms;
    EXPECT(es_match(args, ES_TUPLE(&parent, &route, &serial, &work_ms)));
    become_handler((enum route)route);
    EXPECT_INT(es_sql_run(&database, LONG_MS, "BEGIN DEFERRED", es_nil(), NULL), ES_OK);
    if (work_ms == ES_INFINITY)
        esi_handler_mark_late(es_self().id);
    es_send(parent, ES_TUPLE(began, route, serial));
    es_sleep(work_ms);
    EXPECT_INT(es_sql_run(&database, LONG_MS, "COMMIT", es_nil(), NULL), ES_OK);
}

/* The handlers arrive in the order of their serial numbers. */
static void flood(enum route route, int count, int64_t work_ms)
{
    for (int serial = 0; serial < count; serial++) {
        es_spawn(handler_main, ES_TUPLE(es_self(), (int)route, serial, work_ms));
        es_sleep(1);
    }
}

static int64_t query_ms(const char *sql)
{
    const int64_t start_ns = es_now_ns();
    EXPECT_INT(es_sql_run(&database, LONG_MS, sql, es_nil(), NULL), ES_OK);
    return (es_now_ns() - start_ns) / 1000000;
}

SIMULATED_STORY(a_query_of_another_route_gets_the_next_free_connection, "")
{
    es_start(&database, 0);
    become_handler(OTHER_ROUTE);
    flood(BUSY_ROUTE, FLOOD, WORK_MS);
    EXPECT_COMPARE(query_ms("SELECT n FROM t"), <=, WORK_MS + TICK_MS);
    EXPECT_COMPARE(query_ms("INSERT INTO t VALUES (1)"), <=, WORK_MS + TICK_MS);
}

SIMULATED_STORY(so_does_a_caller_that_is_not_a_handler, "")
{
    es_start(&database, 0);
    flood(BUSY_ROUTE, FLOOD, WORK_MS);
    EXPECT_COMPARE(query_ms("SELECT n FROM t"), <=, WORK_MS + TICK_MS);
}

SIMULATED_STORY(the_callers_that_are_not_handlers_count_as_one_route, "")
{
    es_start(&database, 0);
    flood(NO_ROUTE, 2 * FLOOD, WORK_MS);
    EXPECT_COMPARE(query_ms("SELECT n FROM t"), >=, FLOOD / SIZE * WORK_MS);
    flood(NO_ROUTE, FLOOD, WORK_MS);
    become_handler(OTHER_ROUTE);
    EXPECT_COMPARE(query_ms("SELECT n FROM t"), <=, WORK_MS + TICK_MS);
}

SIMULATED_STORY(a_query_of_the_same_route_waits_for_its_turn, "")
{
    es_start(&database, 0);
    become_handler(BUSY_ROUTE);
    flood(BUSY_ROUTE, FLOOD, WORK_MS);
    EXPECT_COMPARE(query_ms("SELECT n FROM t"), >=, (FLOOD / SIZE - 1) * WORK_MS);
}

SIMULATED_STORY(two_floods_share_the_pool_and_each_keeps_its_order, "")
{
    int counts[ROUTE_COUNT] = {0}, route, serial;
    es_start(&database, 0);
    flood(BUSY_ROUTE, FLOOD, 10 * WORK_MS);
    flood(OTHER_ROUTE, FLOOD, 10 * WORK_MS);
    for (int i = 0; i < 2 * FLOOD; i++) {
        EXPECT(got(ES_TUPLE(began, &route, &serial)));
        EXPECT_COMPARE(abs(serial - counts[route]), <, SIZE); /* those that start together have no order */
        counts[route]++;
        EXPECT_COMPARE(abs(counts[BUSY_ROUTE] - counts[OTHER_ROUTE]), <=, 3 * SIZE);
    }
}

/* Starts as many handlers as three connections can serve. */
static void steady_load_main(es_term args)
{
    (void)args;
    for (int i = 0; i < 100; i++) {
        flood(OTHER_ROUTE, 3, WORK_MS);
        es_sleep(WORK_MS - 3);
    }
}

/* The other route can never get half of the connections, so the first one stays dominant. */
SIMULATED_STORY(a_route_with_long_transactions_does_not_starve, "")
{
    es_start(&database, 0);
    become_handler(BUSY_ROUTE);
    flood(BUSY_ROUTE, SIZE / 2 + 1, LONG_MS);
    flood(OTHER_ROUTE, 2 * SIZE, WORK_MS);
    es_spawn_link(steady_load_main, es_nil());
    es_sleep(10 * WORK_MS);
    EXPECT_COMPARE(query_ms("SELECT n FROM t"), <=, 2 * SIZE * WORK_MS);
}

static void writer_main(es_term args)
{
    (void)args;
    become_handler(BUSY_ROUTE);
    query_ms("BEGIN");
    es_sleep(WORK_MS);
    query_ms("COMMIT");
}

SIMULATED_STORY(a_writer_that_a_hold_has_delayed_overtakes_afterwards, "")
{
    es_start(&database, 0);
    become_handler(OTHER_ROUTE);
    for (int i = 0; i < FLOOD; i++)
        es_spawn_link(writer_main, es_nil());
    es_sleep(WORK_MS);
    es_send(pool, ES_TUPLE(hold, es_deadline_in_ms(WORK_MS)));
    EXPECT_COMPARE(query_ms("INSERT INTO t VALUES (1)"), <, FLOOD / 2 * WORK_MS);
}

static void patient_writer_main(es_term args)
{
    (void)args;
    become_handler(OTHER_ROUTE);
    query_ms("INSERT INTO t VALUES (1)");
}

/* At the front of the queue, the patient writer would keep the other one there until its timeout. */
SIMULATED_STORY(a_writer_does_not_overtake_while_a_hold_keeps_it, "")
{
    es_start(&database, 0);
    become_handler(BUSY_ROUTE);
    flood(BUSY_ROUTE, SIZE / 2 + 1, LONG_MS);
    es_send(pool, ES_TUPLE(hold, es_deadline_in_ms(8 * WORK_MS)));
    es_spawn_link(patient_writer_main, es_nil());
    es_sleep(1);
    EXPECT_INT(es_sql_run(&database, 4 * WORK_MS, "INSERT INTO t VALUES (2)", es_nil(), NULL), ES_OK);
}

SIMULATED_STORY(a_route_that_hangs_leaves_a_connection_to_the_others, "")
{
    es_start(&database, 0);
    become_handler(OTHER_ROUTE);
    flood(BUSY_ROUTE, FLOOD, ES_INFINITY);
    es_sleep(PAUSE_MS + WORK_MS);
    for (int i = 0; i < 20; i++) {
        EXPECT_COMPARE(query_ms("SELECT n FROM t"), <=, TICK_MS);
        es_sleep(WORK_MS);
    }
    for (int serial = 0; serial < FLOOD; serial++)
        EXPECT(got(ES_TUPLE(began, (int)BUSY_ROUTE, serial)));
}

static void late_committer_main(es_term parent)
{
    become_handler(BUSY_ROUTE);
    EXPECT_INT(es_sql_run(&database, LONG_MS, "BEGIN DEFERRED", es_nil(), NULL), ES_OK);
    esi_handler_mark_late(es_self().id);
    es_sleep(6 * PAUSE_MS);
    es_send(parent, ES_TUPLE(committed, (int)es_sql_run(&database, LONG_MS, "COMMIT", es_nil(), NULL)));
}

/* The first query finds the pool full, and costs one transaction. The second finds that connection free. */
SIMULATED_STORY(no_transaction_is_rolled_back_while_a_connection_is_free, "")
{
    es_start(&database, 0);
    become_handler(BUSY_ROUTE);
    for (int i = 0; i < SIZE; i++)
        es_spawn_link(late_committer_main, es_self());
    es_sleep(PAUSE_MS + WORK_MS);
    query_ms("SELECT n FROM t");
    query_ms("SELECT n FROM t");
    int lost_count = 0, error;
    for (int i = 0; i < SIZE; i++) {
        EXPECT(got(ES_TUPLE(committed, &error)));
        lost_count += error != ES_OK;
    }
    EXPECT_INT(lost_count, 1);
}

SIMULATED_STORY(a_route_without_late_handlers_may_take_all_connections, "")
{
    es_start(&database, 0);
    flood(BUSY_ROUTE, 2 * SIZE, 10 * WORK_MS);
    const int64_t start_ns = es_now_ns();
    for (int serial = 0; serial < 2 * SIZE; serial++)
        EXPECT(got(ES_TUPLE(began, (int)BUSY_ROUTE, serial)));
    EXPECT_COMPARE((es_now_ns() - start_ns) / 1000000, <, 11 * WORK_MS);
}

static int64_t pool_runtime_bytes(void)
{
    es_info info;
    EXPECT(es_process_info(es_whereis(pool), &info));
    return info.runtime_bytes;
}

SIMULATED_STORY(one_timer_serves_all_queries_that_wait, "")
{
    es_start(&database, 0);
    flood(BUSY_ROUTE, 2 * SIZE, LONG_MS / 2);
    const int64_t before = pool_runtime_bytes();
    flood(BUSY_ROUTE, FLOOD, WORK_MS);
    EXPECT_COMPARE(pool_runtime_bytes(), <, 2 * before);
}
