/* two_databases.c - one process that uses two SQLite databases for a long time. */
#include <engset.h>
#include <engset/sql.h>
#include "accumulation.h"
#include "expect.h"
#include "remove_all.h"

enum { RESULT_BYTES_MAX = 100000 };

/* With one connection each, a connection that is not returned fails the next query. */
ES_SQL(orders, .address = "orders.db", .size = 1, .result_bytes_max = RESULT_BYTES_MAX,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (100)"}));
ES_SQL(stock, .address = "stock.db", .size = 1,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (200)"}));

#define QUERY(database, ...) es_sql_query(database, STORY_PATIENCE_MS, NULL, __VA_ARGS__)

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

static es_pid orders_pid;

static void databases_start(void)
{
    orders_pid = es_start(&orders, es_nil());
    es_start(&stock, es_nil());
}

static int64_t number_in(const es_behaviour *database)
{
    int64_t number = -1;
    es_term rows = es_none();
    if (EXPECT_INT(es_sql_query(database, STORY_PATIENCE_MS, &rows, "SELECT n FROM t"), ES_OK))
        EXPECT(es_match(rows, ES_LIST(ES_MAP("n", &number))));
    es_drop(rows);
    return number;
}

static void begins_and_increments_in_both(void)
{
    EXPECT_INT(QUERY(&orders, "BEGIN"), ES_OK);
    EXPECT(!es_sql_is_in_transaction(&stock));
    EXPECT_INT(QUERY(&stock, "BEGIN"), ES_OK);
    EXPECT_INT(QUERY(&orders, "UPDATE t SET n = n + 1"), ES_OK);
    EXPECT_INT(QUERY(&stock, "UPDATE t SET n = n + 1"), ES_OK);
}

static void ends_in_order(const es_behaviour *first, const char *verb, const es_behaviour *second)
{
    if (story_notes.failures)
        return; /* each query might wait for a lost connection */
    begins_and_increments_in_both();
    EXPECT_INT(QUERY(first, verb), ES_OK);
    EXPECT(!es_sql_is_in_transaction(first));
    EXPECT(es_sql_is_in_transaction(second));
    EXPECT_INT(QUERY(second, "COMMIT"), ES_OK);
}

SQL_STORY(transactions_in_two_databases_end_in_either_order)
{
    databases_start();
    ends_in_order(&orders, "COMMIT", &stock);
    ends_in_order(&stock, "COMMIT", &orders);
    ends_in_order(&orders, "ROLLBACK", &stock);
    ends_in_order(&stock, "ROLLBACK", &orders);
    EXPECT_INT(number_in(&orders), 103);
    EXPECT_INT(number_in(&stock), 203);
}

SQL_STORY(a_failure_or_a_stop_of_one_database_does_not_affect_the_other)
{
    databases_start();
    begins_and_increments_in_both();
    EXPECT_INT(QUERY(&orders, "SELECT zeroblob($1)", 2 * RESULT_BYTES_MAX), ES_ELIMIT);
    EXPECT_INT(QUERY(&stock, "SELECT zeroblob($1)", 2 * RESULT_BYTES_MAX), ES_OK);
    EXPECT_INT(QUERY(&orders, "COMMIT"), ES_EINVAL);
    EXPECT_INT(number_in(&orders), 100);
    EXPECT_INT(es_stop_process(orders_pid, es_am_shutdown, ES_INFINITY), ES_OK);
    EXPECT_INT(QUERY(&stock, "COMMIT"), ES_OK);
    EXPECT_INT(number_in(&stock), 201);
}

SQL_STORY(an_exit_rolls_back_both_transactions)
{
    databases_start();
    wait_for_end(es_spawn(begins_and_increments_in_both));
    EXPECT_INT(number_in(&orders), 100);
    EXPECT_INT(number_in(&stock), 200);
}

static void runs_each_kind_of_statement(void)
{
    begins_and_increments_in_both();
    EXPECT_INT(QUERY(&orders, "SELECT zeroblob($1)", RESULT_BYTES_MAX / 4), ES_OK);
    EXPECT_INT(QUERY(&orders, "SELECT zeroblob($1)", 2 * RESULT_BYTES_MAX), ES_ELIMIT);
    EXPECT_INT(QUERY(&orders, "ROLLBACK"), ES_OK);
    EXPECT_INT(QUERY(&stock, "COMMIT"), ES_OK);
    EXPECT_INT(QUERY(&stock, "SELECT missing"), ES_EINVAL);
    EXPECT_INT(es_sql_ping(&stock, STORY_PATIENCE_MS), ES_OK);
    EXPECT_INT(number_in(&orders), 100);
}

SQL_STORY(the_caller_the_pool_and_the_connection_keep_nothing_of_a_statement)
{
    databases_start();
    EXPECT_NO_ACCUMULATION(orders_pid, runs_each_kind_of_statement, 20);
}
