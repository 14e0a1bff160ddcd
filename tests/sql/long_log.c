/* long_log.c - SQLite's write-ahead log is restarted although readers overlap, and a long reader harms no query. */
#include <engset.h>
#include <engset/sql.h>
#include <engset/store.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include "bounds.h"
#include "ending.h"
#include "expect.h"
#include "remove_all.h"
#include "sql/checkpointer.h"
#include "sql/driver.h"

enum { LIMIT_BYTES = 16 << 20, LONG_MB = 20, WARNED_MB = 70, READ_MS = 100, SLOW_READ_MS = 600 };

ES_ATOMS(warned);
ES_ATOM(shop_name, "shop");
ES_ATOM(strict_name, "strict");
ES_ATOM(pool, "shop/pool");
ES_SQL(shop, .address = "shop.db", .size = 1, ES_MIGRATIONS({1, .sql = "CREATE TABLE t (v BLOB)"}));
ES_SQL(twin, .address = "shop.db", .size = 1);
ES_SQL(reports, .address = "shop.db", .transaction_idle_ms = ES_INFINITY);
ES_SQL(strict, .address = "shop.db", .size = 1, .transaction_idle_ms = 600);

#define QUERY(database, ...) EXPECT_INT(es_sql_query(database, ES_INFINITY, NULL, __VA_ARGS__), ES_OK)

static void play_in_new_directory(void (*body)(void))
{
    char directory[] = "/tmp/engset-sql-XXXXXX";
    assert_non_null(mkdtemp(directory));
    assert_int_equal(chdir(directory), 0);
    story_begin(body);
    const int status = es_run(story_first, NULL, &(es_options){.schedulers = 1});
    remove_all(directory);
    story_check(status, "real node", 0);
}
#define SQL_STORY(name) STORY_WITH(name, 1, "", play_in_new_directory)

static int connection_extend(sqlite3 *connection, char **error, const sqlite3_api_routines *routines)
{
    (void)routines;
    return sqlite3_exec(connection, "PRAGMA synchronous = OFF", NULL, NULL, error);
}

static void start(const es_behaviour *database)
{
    sqlite3_auto_extension((void (*)(void))connection_extend);
    es_start(database, 0);
    QUERY(database, "SELECT 1");
}

static int64_t size_bytes(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 ? status.st_size : -1;
}

static void write_mb(int count)
{
    QUERY(&shop, "INSERT INTO t VALUES (zeroblob($1))", count * 1000000);
}

static void write_row(const es_behaviour *database)
{
    QUERY(database, "INSERT INTO t VALUES (1)");
}

/* ---- readers that the pool does not know ---- */

static void connection_close(void *connection)
{
    sqlite3_close(connection);
}

static sqlite3 *connection_open(void)
{
    sqlite3 *connection = NULL;
    EXPECT_INT(sqlite3_open("shop.db", &connection), SQLITE_OK);
    es_must(es_own(connection, connection_close));
    return connection;
}

static void run(sqlite3 *connection, const char *sql)
{
    EXPECT_INT(sqlite3_exec(connection, sql, NULL, NULL, NULL), SQLITE_OK);
}

static sqlite3 *reader_begin(void)
{
    sqlite3 *reader = connection_open();
    run(reader, "BEGIN; PRAGMA schema_version");
    return reader;
}

static void reader_end(sqlite3 *reader)
{
    es_disown(reader);
    connection_close(reader);
}

/* Each reader begins before the last one has ended. */
static void readers_main(void)
{
    for (sqlite3 *last = reader_begin();;) {
        es_sleep(READ_MS);
        sqlite3 *next = reader_begin();
        reader_end(last);
        last = next;
    }
}

/* ---- with the pool ---- */

static void writer_main(void)
{
    for (;; es_sleep(1))
        write_row(&twin);
}

/* Makes the log long twice, and writes without a gap until it is short again. */
static void expect_restarts(void)
{
    for (int i = 0; i < 2; i++) {
        sqlite3 *reader = reader_begin();
        write_mb(LONG_MB);
        EXPECT_COMPARE(size_bytes("shop.db-wal"), >, LIMIT_BYTES);
        reader_end(reader);
        REPEAT_UNTIL(size_bytes("shop.db-wal") <= LIMIT_BYTES, write_row(&shop));
    }
    es_term rows;
    EXPECT_INT(es_sql_query(&shop, ES_INFINITY, &rows, "PRAGMA integrity_check"), ES_OK);
    EXPECT(es_match(rows, ES_LIST(ES_MAP("integrity_check", "ok"))));
}

SQL_STORY(the_log_is_restarted_and_truncated_although_readers_overlap)
{
    start(&shop);
    es_spawn(readers_main);
    expect_restarts();
}

SQL_STORY(two_pools_that_write_to_one_file_restart_its_log_together)
{
    start(&shop);
    start(&twin);
    es_spawn(readers_main);
    es_spawn(writer_main);
    expect_restarts();
}

/* ---- slow readers, and the store ---- */

static void report_main(void)
{
    for (;;) {
        QUERY(&reports, "BEGIN DEFERRED");
        QUERY(&reports, "SELECT count(*) FROM sqlite_master");
        es_sleep(SLOW_READ_MS);
        QUERY(&reports, "COMMIT");
    }
}

/* They have a pool that makes no write, as if they were in another OS process. */
static void reports_start(void)
{
    start(&shop);
    start(&reports);
    for (int i = 0; i < 2; i++) {
        es_spawn(report_main);
        es_sleep(SLOW_READ_MS / 2);
    }
}

/* A busy machine may exceed the timeout. */
static void write_impatiently(const es_behaviour *database)
{
    const es_err error = es_sql_query(database, 100, NULL, "INSERT INTO t VALUES (1)");
    EXPECT(error == ES_OK || error == ES_ETIMEOUT || error == ES_EFULL);
    es_sleep(1);
}

SQL_STORY(slow_readers_are_held_back_for_writers_with_a_short_timeout)
{
    reports_start();
    write_mb(LONG_MB);
    REPEAT_UNTIL(size_bytes("shop.db-wal") <= LIMIT_BYTES, write_impatiently(&reports));
}

struct store {
    void *connection;
    es_store_row row;
    int64_t next_key;
};

static struct store store_open(void)
{
    struct store store = {0};
    EXPECT_INT(es_sqlite_store.open("shop.db", "carts", 1, INT64_MAX, &store.connection), ES_OK);
    es_must(es_own(store.connection, es_sqlite_store.close));
    EXPECT_INT(
        es_sqlite_store.raise_fences(store.connection, &store.row.shard, 1, INT64_MAX, &store.row.fence),
        ES_OK);
    return store;
}

static void store_write(struct store *store, size_t size_bytes)
{
    static char state[LONG_MB * 1000000];
    store->next_key++;
    store->row.key = es_bytes(&store->next_key, sizeof store->next_key);
    store->row.state = es_bytes(state, size_bytes);
    EXPECT_INT(es_sqlite_store.commit(store->connection, &store->row, 1, INT64_MAX), ES_OK);
    EXPECT_INT(store->row.result, ES_OK);
    es_sleep(1);
}

static void expect_restart_by_store(void)
{
    struct store store = store_open();
    store_write(&store, LONG_MB * 1000000);
    REPEAT_UNTIL(size_bytes("shop.db-wal") <= LIMIT_BYTES, store_write(&store, 1));
}

SQL_STORY(a_pool_holds_its_slow_readers_back_for_a_store_that_writes)
{
    reports_start();
    expect_restart_by_store();
}

SQL_STORY(a_store_makes_the_gap_for_readers_that_it_cannot_hold_back)
{
    start(&shop);
    es_spawn(readers_main);
    expect_restart_by_store();
}

/* ---- the pool's checkpointer ---- */

SQL_STORY(a_log_that_nobody_reads_stays_as_short_as_with_the_checkpoints_of_sqlite)
{
    start(&shop);
    for (int i = 0; i < LONG_MB; i++)
        write_mb(1);
    EXPECT_COMPARE(size_bytes("shop.db-wal"), <, LIMIT_BYTES / 2);
}

/* Returns how many checkpointers the pool has, and writes one of them. */
static int checkpointers_find(es_pid *out)
{
    enum { PROCESSES_MAX = 64 };
    es_pid all[PROCESSES_MAX];
    int count = 0;
    es_term state;
    EXPECT_INT(es_sys_get_state(pool, &state), ES_OK); /* it has handled the messages of its worker */
    for (int64_t i = es_processes(all, PROCESSES_MAX) - 1; i >= 0; i--) {
        es_info info;
        if (es_process_info(all[i], &info) && info.function == (const void *)esi_sql_checkpointer_main) {
            *out = all[i];
            count++;
        }
    }
    return count;
}

SQL_STORY(a_pool_has_one_checkpointer_which_is_replaced_after_a_kill_and_stops_with_it)
{
    es_pid first, second;
    start(&shop);
    sqlite3 *reader = reader_begin();
    write_mb(LONG_MB);
    write_row(&shop);
    EXPECT_INT(checkpointers_find(&first), 1);
    es_must(es_send_exit(first, es_am_kill));
    EXPECT_GONE(first);
    write_row(&shop);
    EXPECT_INT(checkpointers_find(&second), 1);
    EXPECT_INT(es_stop_process(pool, es_am_normal, ES_INFINITY), ES_OK);
    EXPECT(!es_is_alive(second));
    reader_end(reader);
}

SQL_STORY(a_pragma_of_an_automatic_extension_applies_to_a_connection_of_the_pool)
{
    es_term rows = es_nil();
    start(&shop);
    EXPECT_INT(es_sql_query(&shop, ES_INFINITY, &rows, "PRAGMA synchronous"), ES_OK);
    EXPECT_TEXT(es_sql_to_json(rows), "[{\"synchronous\":0}]");
}

/* ---- the test is the pool of a checkpointer ---- */

static es_err log_forward_warning(const es_log_event *event, void *story)
{
    return strstr(event->message, "cannot be restarted") ? es_send(*(es_pid *)story, warned) : ES_OK;
}

/* The pool does not notice it, and so starts no checkpointer. */
static void write_mb_elsewhere(int count)
{
    char sql[64];
    sqlite3 *writer = connection_open();
    snprintf(sql, sizeof sql, "INSERT INTO t VALUES (zeroblob(%d))", count * 1000000);
    run(writer, sql);
    reader_end(writer);
}

static void warnings_forward(void)
{
    static es_pid story;
    story = es_self();
    es_must(es_log_add_handler("test", ES_LOG_WARNING, log_forward_warning, &story));
}

static es_ref checkpointer_start(es_atom database)
{
    es_ref monitor;
    warnings_forward();
    es_spawn_opt(ES_WITH(.monitor = &monitor, .stack_size_bytes = ESI_SQL_STACK_BYTES),
                 esi_sql_checkpointer_main, ES_TUPLE(database, es_self()));
    return monitor;
}

SQL_STORY(a_store_warns_of_a_long_reader_and_its_commits_succeed)
{
    start(&shop);
    warnings_forward();
    struct store store = store_open();
    sqlite3 *reader = reader_begin();
    write_mb_elsewhere(WARNED_MB);
    REPEAT_UNTIL(got_within(warned, READ_MS), store_write(&store, 1));
    reader_end(reader);
    REPEAT_UNTIL(size_bytes("shop.db-wal") <= LIMIT_BYTES, store_write(&store, 1));
}

#define CAST(...) ES_TUPLE(es_am_gen_cast, ES_TUPLE(__VA_ARGS__))

static void expect_watch(void)
{
    EXPECT_NEXT(CAST(hold_readers, 0, ES_ANY));
}

SQL_STORY(a_long_reader_causes_a_warning_and_no_hold_and_the_log_shrinks_after_it)
{
    start(&shop);
    sqlite3 *reader = reader_begin();
    write_mb_elsewhere(WARNED_MB);
    const es_ref monitor = checkpointer_start(shop_name);
    expect_watch();
    EXPECT(got_within(warned, patience_ms()));
    for (int i = 0; i < 3; i++)
        EXPECT_NEXT(CAST(pinned, ES_ANY));
    EXPECT(!got_within(warned, 0)); /* the log has not doubled */
    reader_end(reader);
    EXPECT_DOWN(monitor, "normal");
    write_row(&shop);
    EXPECT_INT(size_bytes("shop.db-wal"), LIMIT_BYTES);
}

/* All frames can be copied, but the reader still uses them. */
static sqlite3 *reader_begin_at_end_of_long_log(void)
{
    sqlite3 *earlier = reader_begin();
    write_mb_elsewhere(LONG_MB);
    sqlite3 *reader = reader_begin();
    reader_end(earlier);
    return reader;
}

SQL_STORY(a_checkpointer_runs_while_the_log_is_read_and_takes_no_lock_from_a_writer)
{
    start(&shop);
    sqlite3 *reader = reader_begin_at_end_of_long_log();
    const es_ref monitor = checkpointer_start(shop_name);
    expect_watch();
    sqlite3 *writer = connection_open(); /* it has no busy handler */
    for (int i = 0; i < 100; i++) {
        run(writer, "BEGIN IMMEDIATE; ROLLBACK");
        es_sleep(1);
    }
    EXPECT(!got_within(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY), 0));
    reader_end(reader);
    EXPECT_DOWN(monitor, "normal");
}

/* Returns the end of the hold that the checkpointer asks for next. */
static int64_t drain_await(sqlite3 *reader)
{
    sqlite3 *writer = connection_open();
    for (int64_t until_ns = 0;;) {
        es_sleep(SLOW_READ_MS);
        while (until_ns == 0 && got_within(CAST(hold_readers, &until_ns, ES_ANY), 0))
            continue;
        if (until_ns)
            return until_ns;
        run(writer, "INSERT INTO t VALUES (1)");
        sqlite3 *next = reader_begin();
        reader_end(reader);
        reader = next;
    }
}

SQL_STORY(a_transaction_that_waits_for_a_held_reader_does_not_reach_its_idle_limit)
{
    start(&shop);
    start(&strict);
    sqlite3 *reader = reader_begin_at_end_of_long_log();
    checkpointer_start(strict_name);
    const int64_t until_ns = drain_await(reader);
    EXPECT_COMPARE(until_ns, <=, es_deadline_in_ms(600 / 2));
}

SQL_STORY(a_checkpointer_leaves_a_file_alone_whose_log_has_been_replaced)
{
    start(&shop);
    reader_begin_at_end_of_long_log();
    const es_ref monitor = checkpointer_start(shop_name);
    expect_watch();
    EXPECT_INT(unlink("shop.db-wal"), 0);
    EXPECT_DOWN(monitor, "normal");
}
