/* hold.c - what a pool does while its checkpointer holds writers or readers back, in simulated time. */
#include <engset.h>
#include <engset/sql.h>
#include <sqlite3.h>
#include "bounds.h"
#include "ending.h"
#include "expect.h"
#include "sql/checkpointer.h"
#include "stores/sqlite_hold.h"

enum { QUEUE_LIMIT = 100, TICK_MS = 10, NS_PER_MS = 1000000 };

ES_ATOMS(long_log);
ES_ATOM(single_name, "single");
ES_ATOM(pool, "single/pool");
ES_SQL(single, .address = "never_created.db", .size = 1, .queue_limit = QUEUE_LIMIT,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));

ES_ATOM(trio_pool, "trio/pool");
ES_SQL(trio, .address = "never_created_either.db", .size = 3,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER)"}));

/* nap(Ms) stands for work. */
static void nap(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count;
    es_sleep(sqlite3_value_int(values[0]));
    sqlite3_result_int(context, 0);
}

static int connection_extend(sqlite3 *connection, char **error, const sqlite3_api_routines *routines)
{
    (void)error, (void)routines;
    return sqlite3_create_function(connection, "nap", 1, SQLITE_UTF8, NULL, nap, NULL, NULL);
}

static void start_and_hold(void)
{
    es_start(&single, 0);
    es_must(es_cast(pool, ES_TUPLE(hold, es_deadline_in_ms(ESI_SQLITE_GAP_MS))));
}

static int64_t query_in_ms(const es_behaviour *database, int64_t timeout_ms, const char *sql)
{
    const int64_t begin_ns = es_now_ns();
    EXPECT_INT(es_sql_run(database, timeout_ms, sql, es_nil(), NULL), ES_OK);
    return (es_now_ns() - begin_ns) / NS_PER_MS;
}

static int64_t query_ms(int64_t timeout_ms, const char *sql)
{
    return query_in_ms(&single, timeout_ms, sql);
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
    es_sleep(ESI_SQLITE_GAP_MS / 2);
    const int64_t time_ms = write_ms(ES_INFINITY);
    EXPECT_COMPARE(time_ms, >=, ESI_SQLITE_GAP_MS / 2 - 1);
    EXPECT_COMPARE(time_ms, <=, ESI_SQLITE_GAP_MS / 2 + TICK_MS);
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
    es_sleep(ESI_SQLITE_GAP_MS / 2);
    for (int i = 0; i < QUEUE_LIMIT / 2; i++)
        last = es_spawn(patient_writer_main);
    es_sleep(ESI_SQLITE_GAP_MS / 2 + 2 * TICK_MS);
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
    es_sleep(ESI_SQLITE_GAP_MS - 2);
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

/* ---- readers ---- */

static void readers_hold_in(es_atom name, int64_t time_ms)
{
    const int64_t long_ns = (int64_t)ESI_SQLITE_DRAIN_MS * NS_PER_MS;
    es_must(es_cast(name, ES_TUPLE(hold_readers, es_deadline_in_ms(time_ms), long_ns)));
}

static void readers_hold(int64_t time_ms)
{
    readers_hold_in(pool, time_ms);
}

/* Only a pool that has slow reads of its own holds readers for long. */
static void start_with_slow_read(const es_behaviour *database)
{
    es_start(database, 0);
    query_in_ms(database, ES_INFINITY, "SELECT nap(1000)");
}

static void start_and_hold_readers(void)
{
    start_with_slow_read(&single);
    readers_hold(ESI_SQLITE_DRAIN_MS);
}

static void slow_reader_main(void)
{
    query_ms(1000, "SELECT nap(600)");
}

SIMULATED_STORY(a_held_reader_waits_until_the_end_of_the_hold_and_delays_no_writer, "")
{
    start_and_hold_readers();
    const es_pid slow = es_spawn(slow_reader_main);
    es_sleep(1);
    EXPECT_INT(write_ms(1), 0);
    const int64_t time_ms = query_ms(ES_INFINITY, "SELECT 1");
    EXPECT_COMPARE(time_ms, >=, ESI_SQLITE_DRAIN_MS - 2);
    EXPECT_COMPARE(time_ms, <=, ESI_SQLITE_DRAIN_MS + TICK_MS);
    EXPECT_GONE(slow);
}

SIMULATED_STORY(a_reader_is_held_for_three_quarters_of_its_timeout_and_then_has_all_of_it, "")
{
    start_and_hold_readers();
    EXPECT_COMPARE(query_ms(1, "SELECT 1"), <=, 1);
    const int64_t held_ms = query_ms(1000, "SELECT nap(990)") - 990;
    EXPECT_COMPARE(held_ms, >=, 750 - 2 * TICK_MS);
    EXPECT_COMPARE(held_ms, <=, 750);
}

/* With a new timeout each at the end of the hold, the second would fail. */
SIMULATED_STORY(held_readers_resume_as_connections_become_free, "")
{
    start_with_slow_read(&single);
    readers_hold(100);
    es_spawn_link(slow_reader_main);
    es_sleep(1);
    const int64_t time_ms = query_ms(1000, "SELECT nap(600)");
    EXPECT_COMPARE(time_ms, >=, 100 + 2 * 600 - TICK_MS);
    EXPECT_COMPARE(time_ms, <=, 100 + 2 * 600 + 2 * TICK_MS);
}

static void quick_reader_main(void)
{
    query_ms(ES_INFINITY, "SELECT 1");
}

SIMULATED_STORY(a_hold_of_readers_ends_before_they_could_fill_the_queue, "")
{
    es_pid last = ES_NO_PID;
    start_and_hold_readers();
    const es_pid first = es_spawn_link(quick_reader_main);
    for (int i = 0; i < 2 * QUEUE_LIMIT; i++) {
        last = es_spawn_link(quick_reader_main);
        es_sleep(1);
    }
    EXPECT(!es_is_alive(first));
    EXPECT(!es_is_alive(last));
}

SIMULATED_STORY(a_reader_that_is_queued_when_the_hold_begins_is_held_too, "")
{
    start_with_slow_read(&single);
    es_spawn_link(slow_reader_main);
    es_sleep(1);
    const es_pid queued = es_spawn_link(quick_reader_main);
    es_sleep(1);
    readers_hold(1000);
    es_sleep(900);
    EXPECT(es_is_alive(queued));
    EXPECT_GONE(queued);
}

SIMULATED_STORY(a_hold_of_readers_ends_when_the_checkpointer_exits, "")
{
    start_and_hold_readers();
    es_must(es_cast(pool, long_log));
    EXPECT_COMPARE(query_ms(ES_INFINITY, "SELECT 1"), <, TICK_MS);
}

static int64_t nap_ms(int time_ms)
{
    const int64_t begin_ns = es_now_ns();
    EXPECT_INT(es_sql_query(&single, ES_INFINITY, NULL, "SELECT nap($1)", time_ms), ES_OK);
    return (es_now_ns() - begin_ns) / NS_PER_MS;
}

SIMULATED_STORY(a_statement_that_has_always_been_quick_is_not_held, "")
{
    start_with_slow_read(&single);
    query_ms(ES_INFINITY, "SELECT 1");
    for (int i = 0; i < 3; i++)
        nap_ms(i % 2 * 50);
    readers_hold(500);
    EXPECT_INT(query_ms(ES_INFINITY, "SELECT 1"), 0);
    EXPECT_COMPARE(nap_ms(0), >=, 499);
}

SIMULATED_STORY(a_new_checkpointer_keeps_the_quick_runs_of_a_statement_and_forgets_the_slow_ones, "")
{
    es_start(&single, 0);
    nap_ms(0);
    nap_ms(50);
    es_must(es_cast(pool, long_log));
    query_ms(ES_INFINITY, "SELECT nap(1000)");
    readers_hold(500);
    EXPECT_INT(nap_ms(0), 0);
}

SIMULATED_STORY(short_readers_are_not_held_for_as_long_as_slow_ones_elsewhere_take, "")
{
    start_with_slow_read(&single);
    es_must(es_cast(pool, ES_TUPLE(hold_readers, 0, 0))); /* another round */
    nap_ms(25);
    readers_hold(ESI_SQLITE_DRAIN_MS);
    const int64_t held_ms = nap_ms(25) - 25;
    EXPECT_COMPARE(held_ms, >=, 2 * 25);
    EXPECT_COMPARE(held_ms, <=, 5 * 25);
}

static void reader_with_transaction_main(void)
{
    query_ms(ES_INFINITY, "BEGIN DEFERRED");
    es_sleep(1000);
    query_ms(ES_INFINITY, "COMMIT");
}

SIMULATED_STORY(a_slow_reader_that_has_not_finished_yet_justifies_a_hold, "")
{
    es_start(&single, 0);
    es_spawn_link(reader_with_transaction_main);
    es_sleep(900);
    readers_hold(2000);
    EXPECT_COMPARE(nap_ms(0), >=, 1999);
}

/* ---- the backlog of held readers ---- */

static void query_main(es_term sql)
{
    es_bin text = {0};
    EXPECT(es_get_bin(sql, &text));
    query_in_ms(&trio, 4000, (const char *)text.data);
}

static es_pid query_spawn(const char *sql)
{
    const es_pid pid = es_spawn_link(query_main, es_bytes(sql, strlen(sql) + 1));
    es_sleep(1);
    return pid;
}

static void expect_prompt_writes_until_exit(es_pid pid)
{
    for (; es_is_alive(pid); es_sleep(TICK_MS))
        EXPECT_INT(query_in_ms(&trio, 100, "INSERT INTO t VALUES (1)"), 0);
}

SIMULATED_STORY(the_backlog_and_the_readers_after_it_leave_a_connection_to_writers, "")
{
    start_with_slow_read(&trio);
    readers_hold_in(trio_pool, 100);
    const es_pid first = query_spawn("SELECT nap(500)");
    for (int i = 0; i < 3; i++)
        query_spawn("SELECT nap(500)");
    expect_prompt_writes_until_exit(first);
    es_sleep(100); /* the last two are running */
    expect_prompt_writes_until_exit(query_spawn("SELECT nap(500)"));
}

SIMULATED_STORY(readers_that_cannot_be_held_any_longer_leave_a_connection_to_writers, "")
{
    es_pid last = ES_NO_PID;
    start_with_slow_read(&trio);
    readers_hold_in(trio_pool, 4000);
    for (int i = 0; i < 4; i++)
        last = query_spawn("SELECT nap(500)");
    expect_prompt_writes_until_exit(last);
}

SIMULATED_STORY(all_connections_are_for_readers_again_after_the_backlog, "")
{
    start_with_slow_read(&trio);
    readers_hold_in(trio_pool, 100);
    query_in_ms(&trio, ES_INFINITY, "SELECT nap(500)");
    query_spawn("SELECT nap(500)");
    query_spawn("SELECT nap(500)");
    EXPECT_INT(query_in_ms(&trio, ES_INFINITY, "SELECT nap(500)"), 500);
}

static void long_reader_main(void)
{
    query_in_ms(&trio, ES_INFINITY, "SELECT nap(60000)");
}

SIMULATED_STORY(a_held_reader_gets_the_last_connection_beside_long_readers, "")
{
    start_with_slow_read(&trio);
    es_spawn(long_reader_main);
    es_spawn(long_reader_main);
    es_sleep(1);
    readers_hold_in(trio_pool, 100);
    EXPECT_COMPARE(query_in_ms(&trio, 400, "SELECT 1"), <=, 400);
    EXPECT_COMPARE(query_in_ms(&trio, ES_INFINITY, "SELECT 2"), <=, ESI_SQLITE_DRAIN_MS);
}

static void blocker_main(void)
{
    query_ms(ES_INFINITY, "INSERT INTO t VALUES (nap(1000))");
}

SIMULATED_STORY(readers_that_have_been_held_do_not_count_against_the_limit_of_the_queue, "")
{
    es_pid last = ES_NO_PID;
    start_and_hold_readers();
    es_spawn_link(blocker_main);
    for (int i = 0; i <= QUEUE_LIMIT / 2; i++) /* the last one ends the hold */
        es_spawn_link(quick_reader_main);
    es_sleep(1);
    for (int i = 0; i < QUEUE_LIMIT; i++)
        last = es_spawn_link(patient_writer_main);
    EXPECT_GONE(last);
}

/* ---- a transaction that waits for a reader ---- */

static void start_trio_and_hold_readers(void)
{
    start_with_slow_read(&trio);
    readers_hold_in(trio_pool, ESI_SQLITE_DRAIN_MS);
}

static int64_t exit_ms(es_pid pid)
{
    const int64_t begin_ns = es_now_ns();
    EXPECT_GONE(pid);
    return (es_now_ns() - begin_ns) / NS_PER_MS;
}

SIMULATED_STORY(a_write_transaction_that_pauses_gets_its_reader_and_the_hold_continues, "")
{
    start_trio_and_hold_readers();
    const es_pid earlier = query_spawn("SELECT 1");
    query_in_ms(&trio, 100, "BEGIN");
    EXPECT_COMPARE(exit_ms(query_spawn("SELECT 2")), <=, 4 * TICK_MS);
    query_in_ms(&trio, 100, "COMMIT");
    EXPECT_COMPARE(exit_ms(earlier), >=, ESI_SQLITE_DRAIN_MS - 100);
}

SIMULATED_STORY(a_transaction_releases_readers_only_after_it_has_written, "")
{
    start_with_slow_read(&trio);
    query_in_ms(&trio, 100, "BEGIN DEFERRED");
    readers_hold_in(trio_pool, ESI_SQLITE_DRAIN_MS);
    const es_pid reader = query_spawn("SELECT 1");
    es_sleep(500);
    EXPECT(es_is_alive(reader));
    query_in_ms(&trio, 100, "INSERT INTO t VALUES (1)");
    query_in_ms(&trio, 100, "SELECT 3");
    EXPECT_COMPARE(exit_ms(reader), <=, 4 * TICK_MS);
    query_in_ms(&trio, 100, "COMMIT");
}

SIMULATED_STORY(a_write_transaction_ends_the_hold_only_by_a_long_pause, "")
{
    start_trio_and_hold_readers();
    const es_pid earlier = query_spawn("SELECT 1");
    query_in_ms(&trio, 100, "BEGIN");
    es_sleep(4 * TICK_MS);
    query_in_ms(&trio, 1000, "INSERT INTO t VALUES (nap(500))");
    EXPECT(es_is_alive(earlier));
    EXPECT_COMPARE(exit_ms(earlier), <=, 12 * TICK_MS);
    query_in_ms(&trio, 100, "COMMIT");
}

SIMULATED_STORY(a_caller_that_has_a_transaction_in_another_pool_is_not_held, "")
{
    es_start(&trio, 0);
    start_and_hold_readers();
    query_in_ms(&trio, 100, "BEGIN");
    EXPECT_INT(query_ms(ES_INFINITY, "SELECT 1"), 0);
    query_in_ms(&trio, 100, "COMMIT");
}

int main(void)
{
    sqlite3_auto_extension((void (*)(void))connection_extend);
    return run_all_tests(NULL, NULL);
}
