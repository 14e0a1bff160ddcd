/* quick.c - a quick statement in an SQLite transaction needs no thread, and takes one before it can delay others.
 *
 * Whether a run counts as quick depends on the machine. So each story repeats until one has. */
#include <engset.h>
#include <engset/sql.h>
#include <sqlite3.h>
#include "bounds.h"
#include "expect.h"
#include "proc/affinity/affinity.h"
#include "proc/schedule/worker.h"
#include "remove_all.h"

enum { SPILLED_BYTES = 200000, MANY_STEPS = 20000 };

ES_SQL(shop, .address = "shop.db", .size = 1, .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (id INTEGER PRIMARY KEY, v BLOB)"}));

#define TRY(...)   es_sql_query(&shop, ES_INFINITY, NULL, __VA_ARGS__)
#define QUERY(...) EXPECT_INT(TRY(__VA_ARGS__), ES_OK)

/* SQLite calls began() before it uses a page for the row. */
#define INSERT "INSERT INTO t VALUES (began() + $1, zeroblob($2))"
#define READ   "SELECT v FROM t WHERE id = began() + $1"
#define COUNT                                                               \
    "SELECT ended(CASE WHEN began() + $1 > 0 THEN (WITH RECURSIVE n(x) AS " \
    "(SELECT 0 UNION ALL SELECT x + 1 FROM n WHERE x < $1) SELECT max(x) FROM n) END)"

/* Of the last statement. */
static _Atomic(bool) began_quickly, ended_quickly, exits_in_write;
static _Atomic(int) quick_io_count, blocking_io_count;

static int64_t row_count;

static bool is_blocking(void)
{
    return esi_is_in_blocking(esi_worker_self()->current);
}

/* ---- SQLite's callbacks ---- */

static void statement_began(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    began_quickly = !is_blocking();
    quick_io_count = blocking_io_count = 0;
    sqlite3_result_int(context, 0);
}

static void statement_ended(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)context, (void)count, (void)values;
    ended_quickly = !is_blocking();
}

static int connection_extend(sqlite3 *connection, char **error, const sqlite3_api_routines *routines)
{
    (void)routines;
    sqlite3_create_function(connection, "began", 0, SQLITE_UTF8, NULL, statement_began, NULL, NULL);
    sqlite3_create_function(connection, "ended", 1, SQLITE_UTF8, NULL, statement_ended, NULL, NULL);
    return sqlite3_exec(connection, "PRAGMA synchronous = OFF; PRAGMA cache_size = 20", NULL, NULL, error);
}

static void io_count(void)
{
    if (is_blocking())
        blocking_io_count++;
    else
        quick_io_count++;
}

static ssize_t file_read(int fd, void *buffer, size_t size, off_t offset)
{
    io_count();
    return pread(fd, buffer, size, offset);
}

static ssize_t file_write(int fd, const void *buffer, size_t size, off_t offset)
{
    io_count();
    if (exits_in_write && began_quickly) {
        exits_in_write = false;
        es_exit(es_am_shutdown);
    }
    return pwrite(fd, buffer, size, offset);
}

/* ---- the stories ---- */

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

static void begin(void)
{
    row_count = 0;
    es_start(&shop, 0);
    QUERY("BEGIN");
}

/* Returns whether it has begun without a thread. */
static bool insert(int bytes)
{
    QUERY(INSERT, ++row_count, bytes);
    EXPECT_INT(es_sql_last_status()->changed_rows, 1);
    return began_quickly;
}

static void insert_until_quick(void)
{
    REPEAT_UNTIL(insert(1), (void)0);
}

static bool query_began_quickly(const char *sql, int64_t parameter)
{
    QUERY(sql, parameter);
    return began_quickly;
}

/* Runs `sql` with the parameter `slow`, and without a thread at first. */
static void run_after_quick_runs(const char *sql, int64_t slow)
{
    do
        REPEAT_UNTIL(query_began_quickly(sql, 0), (void)0);
    while (!query_began_quickly(sql, slow) && !story_notes.failures);
}

static void expect_rows(int64_t count)
{
    es_term rows = es_none();
    EXPECT_INT(es_sql_query(&shop, ES_INFINITY, &rows, "SELECT count(*) AS n FROM t"), ES_OK);
    EXPECT_EQUAL(rows, ES_LIST(ES_MAP("n", count)));
    es_drop(rows);
}

SQL_STORY(a_quick_insert_needs_a_thread_only_outside_a_transaction)
{
    begin();
    insert_until_quick();
    QUERY("COMMIT");
    for (int i = 0; i < 10; i++)
        EXPECT(!insert(1));
    expect_rows(row_count);
}

SQL_STORY(it_takes_a_thread_before_it_writes_to_a_file)
{
    begin();
    do
        insert_until_quick();
    while (!insert(SPILLED_BYTES) && !story_notes.failures);
    EXPECT_COMPARE(blocking_io_count, >, 0);
    EXPECT_INT(quick_io_count, 0);
    insert_until_quick();
    QUERY("COMMIT");
    expect_rows(row_count);
}

SQL_STORY(it_takes_a_thread_before_it_reads_from_a_file)
{
    begin();
    insert(SPILLED_BYTES);
    QUERY("COMMIT");
    QUERY("BEGIN");
    run_after_quick_runs(READ, row_count);
    EXPECT_COMPARE(blocking_io_count, >, 0);
    EXPECT_INT(quick_io_count, 0);
    QUERY("COMMIT");
}

SQL_STORY(it_takes_a_thread_after_many_steps_and_keeps_its_transaction)
{
    begin();
    insert(1);
    run_after_quick_runs(COUNT, MANY_STEPS);
    EXPECT(!ended_quickly);
    QUERY("COMMIT");
    expect_rows(1);
}

SQL_STORY(outside_a_transaction_a_long_read_begins_again_in_a_thread)
{
    es_start(&shop, 0);
    REPEAT_UNTIL(query_began_quickly(COUNT, 0), (void)0);
    EXPECT(!query_began_quickly(COUNT, MANY_STEPS));
}

SQL_STORY(its_error_fails_the_transaction)
{
    begin();
    insert_until_quick();
    EXPECT_INT(TRY(INSERT, row_count, 1), ES_EEXIST);
    EXPECT_INT(TRY("COMMIT"), ES_EINVAL);
    expect_rows(0);
}

SQL_STORY(an_exit_where_it_takes_its_thread_rolls_the_transaction_back)
{
    begin();
    es_err error;
    do {
        insert_until_quick();
        exits_in_write = true;
        error = TRY(INSERT, ++row_count, SPILLED_BYTES);
        exits_in_write = false;
    } while (error == ES_OK && !story_notes.failures);
    EXPECT_INT(error, ES_ECLOSED);
    QUERY("ROLLBACK");
    REPEAT_UNTIL(TRY("SELECT 1") == ES_OK, es_sleep(1)); /* the pool replaces its worker */
    QUERY(INSERT, 1, 1);
    expect_rows(1);
}

SQL_STORY(the_commit_notices_a_removed_file)
{
    begin();
    insert_until_quick();
    EXPECT_INT(rename("shop.db", "away.db"), 0);
    EXPECT_INT(TRY("COMMIT"), ES_EBUSY);
}

int main(void)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    const bool has_64 = vfs->xGetSystemCall(vfs, "pread64");
    vfs->xSetSystemCall(vfs, has_64 ? "pread64" : "pread", (sqlite3_syscall_ptr)file_read);
    vfs->xSetSystemCall(vfs, has_64 ? "pwrite64" : "pwrite", (sqlite3_syscall_ptr)file_write);
    sqlite3_auto_extension((void (*)(void))connection_extend);
    return run_all_tests(NULL, NULL);
}
