/* hold.c - how often a checkpointer holds the writers back, and what its pool does meanwhile, in simulated time. */
#include <engset.h>
#include <engset/sql.h>
#include <sqlite3.h>
#include "bounds.h"
#include "ending.h"
#include "expect.h"
#include "sql/checkpointer.h"
#include "sql/driver.h"

enum { QUEUE_LIMIT = 100, TICK_MS = 10, NS_PER_MS = 1000000 };

ES_ATOMS(long_log);
ES_ATOM(single_name, "single");
ES_ATOM(pool, "single/pool");
ES_SQL(single, .address = "never_created.db", .size = 1, .queue_limit = QUEUE_LIMIT,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));
ES_SQL(reader, .address = "never_created.db", .size = 1, .transaction_idle_ms = ES_INFINITY);

/* nap(Ms) stands for work. */
static void nap(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count;
    es_sleep(sqlite3_value_int(values[0]));
    sqlite3_result_int(context, 0);
}

/* stop_checkpoints() lets the log grow without the pool's own checkpointer. */
static void checkpoints_stop(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    sqlite3_result_int(context, sqlite3_wal_autocheckpoint(sqlite3_context_db_handle(context), 0));
}

static int connection_extend(sqlite3 *connection, char **error, const sqlite3_api_routines *routines)
{
    (void)error, (void)routines;
    sqlite3_create_function(connection, "stop_checkpoints", 0, SQLITE_UTF8, NULL, checkpoints_stop, NULL,
                            NULL);
    return sqlite3_create_function(connection, "nap", 1, SQLITE_UTF8, NULL, nap, NULL, NULL);
}

static void start_and_hold(void)
{
    es_start(&single, 0);
    es_must(es_cast(pool, ES_TUPLE(hold, es_deadline_in_ms(ESI_SQL_HOLD_MS))));
}

static int64_t query_ms(int64_t timeout_ms, const char *sql)
{
    const int64_t begin_ns = es_now_ns();
    EXPECT_INT(es_sql_run(&single, timeout_ms, sql, es_nil(), NULL), ES_OK);
    return (es_now_ns() - begin_ns) / NS_PER_MS;
}

static int64_t write_ms(int64_t timeout_ms)
{
    return query_ms(timeout_ms, "INSERT INTO t VALUES (1)");
}

static void patient_writer_main(void)
{
    query_ms(ES_INFINITY, "INSERT INTO t VALUES (nap(5))");
}

SIMULATED_STORY(a_patient_writer_waits_until_the_end_of_the_hold, "")
{
    start_and_hold();
    es_sleep(ESI_SQL_HOLD_MS / 2);
    const int64_t time_ms = write_ms(ES_INFINITY);
    EXPECT_COMPARE(time_ms, >=, ESI_SQL_HOLD_MS / 2 - 1);
    EXPECT_COMPARE(time_ms, <=, ESI_SQL_HOLD_MS / 2 + TICK_MS);
    EXPECT_INT(write_ms(ES_INFINITY), 0);
}

SIMULATED_STORY(a_writer_waits_for_a_quarter_of_its_timeout_at_most, "")
{
    start_and_hold();
    EXPECT_INT(write_ms(1), 0);
    for (int64_t timeout_ms = 30; timeout_ms < 1000; timeout_ms = timeout_ms * 3 + 1) {
        const int64_t time_ms = write_ms(timeout_ms);
        EXPECT_COMPARE(time_ms, >=, timeout_ms / 4 - TICK_MS);
        EXPECT_COMPARE(time_ms, <=, timeout_ms / 4);
    }
}

SIMULATED_STORY(a_held_writer_leaves_the_only_connection_to_others, "")
{
    start_and_hold();
    const es_pid patient = es_spawn(patient_writer_main);
    es_sleep(1);
    EXPECT_INT(query_ms(ES_INFINITY, "SELECT * FROM t"), 0);
    EXPECT_COMPARE(write_ms(100), <=, 25);
    EXPECT(es_is_alive(patient));
    EXPECT_GONE(patient);
}

SIMULATED_STORY(a_writer_with_a_short_timeout_overtakes_the_backlog_of_a_hold, "")
{
    es_pid last = ES_NO_PID;
    start_and_hold();
    es_sleep(ESI_SQL_HOLD_MS / 2);
    for (int i = 0; i < QUEUE_LIMIT / 2; i++)
        last = es_spawn(patient_writer_main);
    es_sleep(ESI_SQL_HOLD_MS / 2 + 2 * TICK_MS);
    write_ms(20);
    EXPECT(es_is_alive(last));
    EXPECT_GONE(last);
}

SIMULATED_STORY(a_hold_ends_before_the_queue_is_full, "")
{
    es_pid last = ES_NO_PID;
    start_and_hold();
    for (int i = 0; i < 2 * QUEUE_LIMIT; i++) {
        last = es_spawn(patient_writer_main);
        es_sleep(i % 4 ? 4 : 8);
    }
    EXPECT_GONE(last);
}

SIMULATED_STORY(a_query_that_arrives_between_the_end_of_a_hold_and_the_tick_comes_second, "")
{
    es_term rows;
    start_and_hold();
    es_sleep(ESI_SQL_HOLD_MS - 2);
    es_spawn(patient_writer_main);
    es_sleep(4);
    EXPECT_INT(es_sql_query(&single, ES_INFINITY, &rows, "SELECT n FROM t"), ES_OK);
    EXPECT_INT(es_list_length(rows), 1);
}

SIMULATED_STORY(a_hold_ends_when_the_checkpointer_exits, "")
{
    start_and_hold();
    es_must(es_cast(pool, long_log)); /* it will find the log short */
    EXPECT_COMPARE(write_ms(ES_INFINITY), <, TICK_MS);
}

/* Its snapshot is the newest, so only a hold shows that the reader is long. The story is the checkpointer's pool. */
SHORT_STORY(futile_holds_become_rare_and_begin_at_the_same_times_in_all_pools)
{
    enum { PERIOD_MS = 2000, PERIOD_MAX_MS = 64000, ROUNDS = 8 };
    int64_t last_ms = 0, gap_ms = 0;
    es_start(&single, 0);
    es_start(&reader, 0);
    query_ms(ES_INFINITY, "SELECT stop_checkpoints()");
    query_ms(ES_INFINITY, "INSERT INTO t VALUES (zeroblob(17000000))");
    EXPECT_INT(es_sql_query(&reader, ES_INFINITY, NULL, "BEGIN DEFERRED"), ES_OK);
    EXPECT_INT(es_sql_query(&reader, ES_INFINITY, NULL, "SELECT count(*) FROM t"), ES_OK);
    es_sleep(PERIOD_MS / 3);
    const es_pid checkpointer = es_spawn_opt(ES_WITH(.stack_size_bytes = ESI_SQL_STACK_BYTES),
                                             esi_sql_checkpointer_main, ES_TUPLE(single_name, es_self()));
    for (int round = 0; round < ROUNDS; round++) {
        EXPECT(got_within(ES_TUPLE(es_am_gen_cast, ES_TUPLE(hold, ES_ANY)), 2 * PERIOD_MAX_MS));
        const int64_t now_ms = es_now_ns() / NS_PER_MS;
        EXPECT(round == 0 || now_ms % PERIOD_MS < TICK_MS);
        gap_ms = now_ms - last_ms;
        last_ms = now_ms;
    }
    EXPECT_INT(gap_ms, PERIOD_MAX_MS);
    EXPECT_INT(es_sql_query(&reader, ES_INFINITY, NULL, "COMMIT"), ES_OK);
    es_sleep(PERIOD_MAX_MS + PERIOD_MS);
    EXPECT(!es_is_alive(checkpointer));
}

int main(void)
{
    sqlite3_auto_extension((void (*)(void))connection_extend);
    return run_all_tests(NULL, NULL);
}
