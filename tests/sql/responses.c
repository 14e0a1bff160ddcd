/* responses.c - an HTTP handler's success needs the commit of its transaction. The clock is virtual. */
#include <engset/sql.h>
#include "../http/simulated_client.h"
#include "bounds.h"
#include "sql/checkpointer.h"

#define TABLES                                                                                              \
    "CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (a INTEGER REFERENCES a DEFERRABLE INITIALLY " \
    "DEFERRED)"
#define WRITE       "BEGIN,INSERT INTO a VALUES (NULL),"
#define WRONG_WRITE "BEGIN,INSERT INTO b VALUES (99),"

ES_SQL(database, .address = "never_created.db", .size = 1, .transaction_idle_ms = ES_INFINITY,
       ES_MIGRATIONS({1, .sql = TABLES}));
ES_ATOM(pool, "database/pool");
ES_SQL(other, .address = "never_created_either.db", .size = 1);

/* ---- the site: a handler runs the steps of `script`, and ignores each error ---- */

static const char *script;

static void step_run(es_http *request, const char *step)
{
    const int status = (int)strtol(step, NULL, 10);
    if (status != 0)
        es_http_respond(request, status, NULL, "");
    else if (strcmp(step, "stream") == 0)
        EXPECT_INT(es_http_try_begin(request, 200, NULL), ES_OK);
    else if (strcmp(step, "exit") == 0)
        es_exit(es_am_normal);
    else if (strcmp(step, "pause") == 0)
        es_sleep(SECOND);
    else if (strcmp(step, "short pause") == 0)
        es_sleep(SECOND / 2);
    else if (strcmp(step, "hold") == 0)
        es_must(es_cast(pool, ES_TUPLE(hold_readers, es_deadline_in_ms(3 * SECOND), INT64_MAX)));
    else if (strcmp(step, "hang") == 0)
        es_sleep(60 * SECOND);
    else if (es_sql_run(*step == '+' ? &other : &database, SECOND, step + (*step == '+'), es_nil(), NULL) !=
             ES_OK)
        es_log(ES_LOG_DEBUG, "%s", es_last_detail());
}

static void route_any(es_http *request)
{
    char *rest = strcpy(es_alloc(strlen(script) + 1), script);
    while (rest)
        step_run(request, strsep(&rest, ","));
}

static void cleanup(es_http *request)
{
    if (es_http_query(request, "commit"))
        step_run(request, "COMMIT");
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:0"}, .cleanup = cleanup, ES_ROUTES({"/", route_any}));

/* ---- the client ---- */

static int client;

static void start(void)
{
    es_start(&database, 0);
    es_start(&other, 0);
    site_start(&web);
    client = ask("");
}

/* All requests share one connection. */
static int64_t status_of(const char *steps)
{
    script = steps;
    say(client, GET("/"));
    return hear_status(client, 10 * SECOND);
}

static int64_t row_count(void)
{
    es_term rows = es_nil();
    EXPECT_INT(es_sql_query(&database, 100 * SECOND, &rows, "SELECT id FROM a"), ES_OK);
    return es_list_length(rows);
}

SIMULATED_STORY(a_success_stays_if_its_transaction_ends_as_intended, "")
{
    start();
    EXPECT_INT(status_of(WRITE "COMMIT,200"), 200);
    EXPECT_INT(status_of(WRITE "201,COMMIT"), 201);
    EXPECT_INT(status_of(WRITE "201,pause,COMMIT,exit"), 201);
    EXPECT_INT(status_of(WRITE "201,COMMIT,hang"), 201);
    EXPECT_INT(status_of("202," WRITE "COMMIT"), 202);
    EXPECT_INT(status_of(WRITE "200,SAVEPOINT s,wrong,ROLLBACK TO s,COMMIT"), 200);
    EXPECT_INT(status_of(WRITE "200,ROLLBACK"), 200);
    EXPECT_INT(status_of(WRITE "wrong,200,ROLLBACK"), 200);
    script = WRITE "200";
    say(client, GET("/?commit"));
    EXPECT_INT(hear_status(client, SECOND), 200);
    EXPECT_INT(row_count(), 7);
}

SIMULATED_STORY(a_success_stays_beside_a_failed_transaction_that_was_not_open_then, "")
{
    start();
    EXPECT_INT(status_of(WRONG_WRITE "COMMIT,200"), 200);
    EXPECT_INT(status_of(WRITE "200,COMMIT," WRONG_WRITE "COMMIT"), 200);
}

SIMULATED_STORY(a_success_becomes_500_if_its_transaction_stays_open, "")
{
    start();
    EXPECT_INT(status_of(WRITE "200"), 500);
    EXPECT_INT(status_of(WRITE "399,exit"), 500);
    EXPECT_INT(status_of("200," WRITE "SELECT 1"), 500);
    EXPECT_INT(status_of("+BEGIN," WRITE "200,+COMMIT"), 500);
    EXPECT_INT(status_of("204,pause"), 204);
    EXPECT_INT(status_of(WRITE "200,hang"), 504);
    es_sleep(60 * SECOND); /* the late handler returns */
    EXPECT_INT(row_count(), 0);
}

SIMULATED_STORY(a_success_becomes_500_if_its_transaction_then_fails, "")
{
    start();
    EXPECT_INT(status_of(WRONG_WRITE "200,COMMIT,409"), 500);
    EXPECT_INT(status_of(WRITE "200,wrong,ROLLBACK"), 500);
    EXPECT_INT(status_of(WRITE "wrong,200,COMMIT"), 500);
    EXPECT_INT(status_of("+BEGIN," WRONG_WRITE "200,COMMIT,+COMMIT"), 500);
    EXPECT_INT(status_of("+BEGIN," WRONG_WRITE "200,+COMMIT,COMMIT"), 500);
    EXPECT_INT(row_count(), 0);
}

/* The time limit is 5 s, and each read is held for 0.75 s, or for most of the time that is left. */
SIMULATED_STORY(a_handler_gets_back_the_time_for_which_its_reads_were_held, "")
{
    start();
    EXPECT_INT(status_of("BEGIN DEFERRED,pause,COMMIT,200"), 200); /* a slow read */
    const int64_t begin_ns = es_now_ns();
    EXPECT_INT(status_of("hold,SELECT 1,SELECT 2,pause,pause,pause,pause,200"), 200);
    EXPECT_COMPARE(es_now_ns() - begin_ns, >, 5400 * INT64_C(1000000));
    EXPECT_INT(status_of("pause,pause,pause,pause,short pause,hold,SELECT 3,200"), 200);
    EXPECT_INT(status_of("hold,SELECT 4,pause,pause,pause,pause,pause,short pause,200"), 504);
}

static int64_t error_count;

static es_err log_count_error(const es_log_event *event, void *unused)
{
    (void)event, (void)unused;
    error_count++;
    return ES_OK;
}

SIMULATED_STORY(an_error_stays_and_its_transactions_are_rolled_back_without_a_log_line, "")
{
    start();
    error_count = 0;
    es_must(es_log_add_handler("test", ES_LOG_ERROR, log_count_error, NULL));
    EXPECT_INT(status_of("+BEGIN," WRITE "400"), 400);
    EXPECT_INT(row_count(), 0);
    EXPECT_INT(error_count, 0);
    EXPECT_INT(status_of(WRITE "409,exit"), 409);
    EXPECT_INT(error_count, 1);
    EXPECT_INT(row_count(), 0);
}

SIMULATED_STORY(a_success_that_becomes_500_after_a_failed_commit_is_logged, "")
{
    start();
    error_count = 0;
    es_must(es_log_add_handler("test", ES_LOG_ERROR, log_count_error, NULL));
    EXPECT_INT(status_of(WRONG_WRITE "200,COMMIT"), 500);
    es_sleep(SECOND);
    EXPECT_INT(error_count, 1);
}

SIMULATED_STORY(a_stream_is_complete_only_if_its_transaction_has_ended, "")
{
    start();
    script = WRITE "stream,COMMIT";
    say(client, GET("/"));
    EXPECT_TEXT(strstr(hear(client, SECOND), "\r\n\r\n"), "\r\n\r\n0\r\n\r\n");
    script = WRITE "stream";
    say(client, GET("/"));
    EXPECT_TEXT(strstr(hear(client, SECOND), "\r\n\r\n"), "\r\n\r\n" END);
    EXPECT_INT(row_count(), 1);
}
