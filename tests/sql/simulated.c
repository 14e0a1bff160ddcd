/* simulated.c - the pool, the cache and the private copy of a file in simulated time; the columns of a row. */
#include <engset.h>
#include <engset/sql.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include "expect.h"
#include "ending.h"
#include "near_deadline.h"
#include "remove_all.h"
#include "sql/cache.h"
#include "sql/shed.h"
#include "sql/statement.h"

enum { SIZE = 4, TIMEOUT_MS = 1000, RUN_MS = 20000 };

ES_SQL(database, .address = "real.db", .size = SIZE,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE IF NOT EXISTS t (n INTEGER)"}));
ES_SQL(single, .address = "real.db", .size = 1);
ES_SQL(impatient, .address = "real.db", .size = 1, .transaction_idle_ms = TIMEOUT_MS);
ES_SQL(counted, .address = "real.db", .migration_count = 1);
ES_SQL(server, .address = "postgresql://127.0.0.1:1/none");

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

static struct outcomes {
    int in_time, shed, other;
} outcomes;

static void caller_main(es_term args)
{
    int64_t timeout_ms = 0, work_ms = 0;
    es_match(args, ES_TUPLE(&timeout_ms, &work_ms));
    const int64_t deadline_ns = timeout_ms == ES_INFINITY ? INT64_MAX : es_deadline_in_ms(timeout_ms);
    const es_err error = es_sql_query(&database, timeout_ms, NULL, "SELECT nap($1)", work_ms);
    if (timeout_ms != TIMEOUT_MS)
        EXPECT_INT(error, timeout_ms == 1 ? ES_ETIMEOUT : ES_OK);
    else if (error == ES_OK && es_now_ns() <= deadline_ns)
        outcomes.in_time++;
    else if (error == ES_EFULL)
        outcomes.shed++;
    else
        outcomes.other++;
}

static void expect_burst_served(int work_ms)
{
    const int count = SIZE * ((TIMEOUT_MS - 1) / work_ms);
    outcomes = (struct outcomes){0};
    for (int i = 0; i < count; i++)
        es_spawn(caller_main, ES_TUPLE(TIMEOUT_MS, work_ms));
    es_sleep(1);
    es_spawn(caller_main, ES_TUPLE(1, work_ms));
    es_sleep(2 * TIMEOUT_MS);
    EXPECT_INT(outcomes.in_time, count);
}

static void expect_capacity_under(int percent, int work_ms)
{
    const int gap_ms = work_ms * 100 / SIZE / percent, capacity = RUN_MS / work_ms * SIZE;
    outcomes = (struct outcomes){0};
    for (int time_ms = 0; time_ms < RUN_MS; time_ms += gap_ms) {
        es_spawn(caller_main, ES_TUPLE(TIMEOUT_MS, work_ms));
        if (time_ms / gap_ms == RUN_MS / gap_ms / 2)
            es_spawn(caller_main, ES_TUPLE(ES_INFINITY, work_ms));
        es_sleep(gap_ms);
    }
    es_sleep(2 * TIMEOUT_MS);
    if (!EXPECT(outcomes.in_time >= capacity * 8 / 10))
        fprintf(stderr, "%d of %d at %d %%\n", outcomes.in_time, capacity, percent);
    EXPECT(outcomes.shed > outcomes.other);
    expect_burst_served(work_ms);
}

SHORT_STORY(an_overloaded_pool_keeps_its_capacity_and_recovers)
{
    es_start(&database, 0);
    expect_burst_served(100);
    expect_capacity_under(150, 100);
    expect_capacity_under(500, 100);
    expect_capacity_under(150, 600);
    expect_capacity_under(500, 600);
}

static void slow_caller_main(void)
{
    EXPECT_INT(es_sql_query(&database, TIMEOUT_MS, NULL, "SELECT nap(5000)"), ES_ETIMEOUT);
}

static void hanging_caller_main(es_term args)
{
    int64_t work_ms = 0;
    EXPECT(es_match(args, ES_TUPLE(&work_ms)));
    const es_err error = es_sql_query(&single, TIMEOUT_MS, NULL, "SELECT nap($1)", work_ms);
    EXPECT(error == ES_OK || error == ES_ETIMEOUT);
}

static void expect_next_query_served(int64_t work_ms)
{
    const es_pid caller = es_spawn(hanging_caller_main, ES_TUPLE(work_ms));
    es_sleep(1);
    EXPECT_INT(es_sql_query(&single, RUN_MS, NULL, "SELECT 1"), ES_OK);
    wait_for_end(caller);
}

SIMULATED_STORY(a_statement_that_finishes_as_its_caller_gives_up_does_not_fail_the_next, "")
{
    enum { GRACE_MS = 1000 }; /* of query.c */
    es_start(&single, 0);
    FOR_EACH_NEAR(work_ms, TIMEOUT_MS)
    expect_next_query_served(work_ms);
    FOR_EACH_NEAR(work_ms, TIMEOUT_MS + GRACE_MS)
    expect_next_query_served(work_ms);
}

SHORT_STORY(shedding_ends_under_a_light_load_that_always_has_a_queue)
{
    enum { BURST = 4 * SIZE, ROUNDS = 20 };
    es_start(&database, 0);
    for (int round = 0; round < ROUNDS; round++) {
        outcomes = (struct outcomes){0};
        for (int i = 0; i < BURST; i++)
            es_spawn(caller_main, ES_TUPLE(TIMEOUT_MS, 50));
        es_sleep(1);
        if (round == 0)
            es_spawn(slow_caller_main);
        es_sleep(450);
    }
    EXPECT_INT(outcomes.in_time, BURST);
}

SHORT_STORY(the_window_is_halved_when_all_of_it_is_lost_and_grows_with_quick_successes)
{
    enum { TIMEOUT_NS = 1000, BUSY = 16 };
    struct esi_sql_shedder shedder = {0};
    for (int i = 0; i < BUSY; i++) {
        EXPECT_INT(shedder.window, 0);
        esi_sql_shedder_on_timeout(&shedder, TIMEOUT_NS, 0, BUSY);
    }
    esi_sql_shedder_on_success(&shedder, TIMEOUT_NS, TIMEOUT_NS / 2);
    EXPECT_INT(shedder.window, BUSY / 2);
    esi_sql_shedder_on_success(&shedder, TIMEOUT_NS, 1);
    EXPECT_INT(shedder.window, BUSY / 2 + 1);
}

SHORT_STORY(a_word_of_a_statement_ends_at_any_punctuation)
{
    EXPECT(!esi_sql_may_write("SELECT* FROM t"));
    EXPECT(!esi_sql_may_write("PRAGMA table_info(t)"));
    EXPECT(!esi_sql_may_write("WITH a AS (SELECT 1 last_update FROM t) SELECT 1"));
    EXPECT(esi_sql_may_write("WITH a AS (SELECT 1)UPDATE\nt SET n = 1"));
}

SHORT_STORY(a_literal_binary_becomes_a_string_of_json)
{
    EXPECT_TEXT(es_sql_to_json(ES_LIST(ES_BINARY("a", "b"))), "[\"ab\"]");
}

SHORT_STORY(a_timeout_after_a_short_wait_is_no_sign_of_overload)
{
    enum { TIMEOUT_NS = 1000 };
    struct esi_sql_shedder shedder = {0};
    esi_sql_shedder_on_loss(&shedder, TIMEOUT_NS, TIMEOUT_NS / 100);
    EXPECT_INT(esi_sql_shedder_limit_ns(&shedder, TIMEOUT_NS), TIMEOUT_NS);
}

/* The table of real.db has one row, with 7. */
static void single_expect(es_term n)
{
    es_term rows = es_nil();
    EXPECT_INT(es_sql_query(&single, TIMEOUT_MS, &rows, "SELECT n FROM t"), ES_OK);
    EXPECT(es_match(rows, ES_LIST(ES_MAP("n", n))));
}

static void single_increment(void)
{
    EXPECT_INT(es_sql_query(&single, TIMEOUT_MS, NULL, "UPDATE t SET n = n + 1"), ES_OK);
}

SHORT_STORY(reads_and_writes_start_in_the_order_of_their_arrival)
{
    es_start(&single, 0);
    EXPECT_INT(es_sql_query(&single, TIMEOUT_MS, NULL, "BEGIN"), ES_OK);
    for (int n = 7; n < 9; n++) {
        es_spawn(single_expect, n);
        es_sleep(1);
        es_spawn(single_increment);
        es_sleep(1);
    }
    EXPECT_INT(es_sql_query(&single, TIMEOUT_MS, NULL, "COMMIT"), ES_OK);
    single_expect(es_lend(9));
}

SHORT_STORY(a_waiting_query_does_not_start_after_its_caller_has_exited)
{
    es_start(&single, 0);
    EXPECT_INT(es_sql_query(&single, TIMEOUT_MS, NULL, "BEGIN"), ES_OK);
    const es_pid caller = es_spawn(single_increment);
    es_sleep(TIMEOUT_MS / 10);
    es_must(es_send_exit(caller, es_am_kill));
    es_sleep(1);
    EXPECT_INT(es_sql_query(&single, TIMEOUT_MS, NULL, "COMMIT"), ES_OK);
    single_expect(es_lend(7));
}

SHORT_STORY(a_rollback_at_the_idle_limit_fails_no_later_query)
{
    es_start(&impatient, 0);
    for (int i = 0; i < 100; i++) {
        EXPECT_INT(es_sql_query(&impatient, TIMEOUT_MS, NULL, "BEGIN"), ES_OK);
        es_sleep(TIMEOUT_MS);
        EXPECT_INT(es_sql_query(&impatient, TIMEOUT_MS, NULL, "ROLLBACK"), ES_OK);
    }
}

SHORT_STORY(a_count_without_migrations_fails_the_start)
{
    es_pid pid;
    EXPECT_INT(es_try_start(NULL, &counted, 0, &pid, NULL), ES_ECLOSED);
    EXPECT(strstr(es_last_detail(), ".migration_count needs .migrations"));
}

SHORT_STORY(a_query_with_no_time_left_does_not_start)
{
    es_start(&single, 0);
    single_increment();
    EXPECT_INT(es_sql_query(&single, 0, NULL, "DELETE FROM t"), ES_ETIMEOUT);
    single_expect(es_lend(8));
}

static es_term row_of(const char *sql)
{
    es_term rows = es_nil(), row = es_none();
    EXPECT_INT(es_sql_query(&database, TIMEOUT_MS, &rows, sql), ES_OK);
    es_get_cons(rows, &row, &rows);
    return row;
}

SHORT_STORY(a_statement_in_a_reused_slot_of_the_cache_returns_its_own_rows)
{
    enum { EXPIRED_MS = 11000 };
    es_start(&database, 0);
    for (int n = 0; n <= ESI_SQL_CACHE_SLOTS; n++) {
        char sql[32];
        snprintf(sql, sizeof sql, "SELECT %d AS n", n);
        EXPECT_INT(es_sql_int(row_of(sql), "n", -1), n);
        es_sleep(EXPIRED_MS);
    }
}

SHORT_STORY(a_slot_of_the_cache_expires_after_ten_seconds)
{
    static struct esi_sql_cache cache;
    const int64_t lifetime_ns = INT64_C(10000000000);
    const int slot = esi_sql_cache_use(&cache, "SELECT 1", 0);
    EXPECT_INT(esi_sql_cache_use(&cache, "SELECT 1", lifetime_ns - 1), slot);
    EXPECT_INT(cache.slots[slot].use_count, 2);
    EXPECT_INT(esi_sql_cache_use(&cache, "SELECT 1", lifetime_ns), slot);
    EXPECT_INT(cache.slots[slot].use_count, 1);
    esi_sql_cache_clear(&cache);
}

static char drawn[100];

static void writes_and_draws(void)
{
    es_pid pid = es_start(&database, 0);
    row_of("INSERT INTO t VALUES (1)");
    es_stop_process(pid, es_am_shutdown, ES_INFINITY);
    es_start(&database, 0);
    EXPECT_INT(es_sql_int(row_of("SELECT sum(n) AS n FROM t"), "n", 0), 8);
    EXPECT_INT(es_sql_int(row_of("SELECT CAST(strftime('%s') AS INTEGER) AS s"), "s", 0),
               es_wall_ms() / 1000);
    const char *text = es_sql_string(row_of("SELECT random() AS r"), "r");
    if (drawn[0])
        EXPECT_TEXT(text, drawn);
    snprintf(drawn, sizeof drawn, "%s", text);
    EXPECT_INT(es_try_start(NULL, &server, 0, &pid, NULL), ES_ECLOSED);
}

TEST(each_world_has_its_own_copy_and_repeats_and_rejects_postgresql)
{
    for (int i = 0; i < 2; i++)
        (void)story_trace(writes_and_draws, 1);
}

static void reads_column(es_term row)
{
    es_sql_int(row, "a", 0);
}

SHORT_STORY(columns_are_read_as_values_of_c)
{
    const es_term row =
        es_keep(ES_MAP("text", "12345678", "none", ES_SQL_NULL, "n", -7, "yes", es_am_true, "price",
                       ES_SQL_DECIMAL("19.5"), "time", ES_SQL_TIME(1), "large", es_am_infinity));
    EXPECT_TEXT(es_sql_string(row, "text"), "12345678");
    EXPECT_TEXT(es_sql_string(row, "n"), "-7");
    EXPECT_TEXT(es_sql_string(row, "time"), "1970-01-01T00:00:00.000001Z");
    EXPECT(!es_sql_string(row, "none"));
    EXPECT_INT(es_sql_int(row, "none", 3), 3);
    EXPECT_INT(es_sql_int(row, "yes", 3), 1);
    EXPECT(es_sql_double(row, "price", 0) == 19.5);
    EXPECT(es_sql_double(row, "n", 0) == -7);
    EXPECT(es_sql_double(row, "large", 0) > 1e308);
    es_trap_exit(true);
    const es_literal wrong[] = {ES_T(row), ES_LIST(row), ES_MAP("a", "1"),
                                ES_MAP("a", ES_SQL_DECIMAL("1.5"))};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const es_pid reader = es_spawn_link(reads_column, wrong[i]);
        EXPECT(got(ES_TUPLE(es_am_EXIT, reader, ES_TUPLE(es_am_badarg, ES_TUPLE(ES_ANY, "a", ES_ANY)))));
    }
}

int main(void)
{
    char directory[] = "/tmp/engset-sql-XXXXXX";
    sqlite3 *real;
    if (!mkdtemp(directory) || chdir(directory) != 0 || mkdir("copies", 0700) != 0 ||
        sqlite3_open("real.db", &real) != SQLITE_OK)
        return 1;
    sqlite3_exec(real, "CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (7)", NULL, NULL, NULL);
    sqlite3_close(real);
    sqlite3_auto_extension((void (*)(void))connection_extend);
    setenv("TMPDIR", "copies", true);
    const int failures = run_all_tests(NULL, NULL);
    const bool has_left_copies = rmdir("copies") != 0;
    remove_all(directory);
    return failures || has_left_copies;
}
