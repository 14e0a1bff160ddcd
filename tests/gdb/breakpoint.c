/* breakpoint.c - a web service that stops while a request, a call and two queries wait.
 *
 * Usage: breakpoint DIRECTORY signal|gdb. It listens on DIRECTORY/socket. With `signal` it stops itself;
 * otherwise gdb stops it in stop_here(). */
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>
#include <signal.h>
#include <unistd.h>

ES_ATOMS(stopper, stop, expired, written);

enum { LIMIT_MS = 2000, SETTLE_MS = 100 };

static bool stops_itself;

ES_SQL(database, .address = "test.db", .transaction_idle_ms = LIMIT_MS,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE items (id INTEGER)"}));

static void stop_here(void)
{
    if (stops_itself)
        raise(SIGSTOP);
}

/* Sleeps so that the other statement begins before the stop, and the overdue timers fire before the reply. */
static es_answer stopper_call(int *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    es_sleep(SETTLE_MS);
    stop_here();
    es_sleep(SETTLE_MS);
    return es_reply(es_am_ok);
}

ES_SERVER(stopper_server, int, .call = stopper_call);

/* Waits for the lock of the route's transaction. */
static void writer(es_term parent)
{
    const es_err error = es_sql_query(&database, LIMIT_MS, NULL, "INSERT INTO items VALUES (2)");
    es_send(parent, ES_TUPLE(written, es_err_name(error)));
}

static void query(es_http *request, const char *sql)
{
    const int64_t left_ms = (es_http_deadline_ns(request) - es_now_ns()) / 1000000;
    es_must(es_sql_query(&database, left_ms > 0 ? left_ms : 0, NULL, sql));
}

static void stop_get(es_http *request)
{
    es_bin error;
    query(request, "BEGIN");
    query(request, "INSERT INTO items VALUES (1)");
    es_spawn_link(writer, es_self());
    es_send_after(LIMIT_MS, es_self(), expired);
    es_ask(stopper, stop, LIMIT_MS, es_am_ok);
    es_receive {
        es_case(expired)
            query(request, "COMMIT");
        es_after(0) {
            es_http_error(request, 500, "the stop has delayed a timer");
            return;
        }
    }
    es_receive {
        es_case(ES_TUPLE(written, &error)) {
            es_http_respond(request, 200, "text/plain", error);
            return;
        }
    }
}

static void hang_get(es_http *request)
{
    (void)request;
    es_sleep(ES_INFINITY);
}

ES_HTTP(web, .listener = {.address = "unix:socket"}, .request_ms = LIMIT_MS,
        ES_ROUTES({"GET /stop", stop_get}, {"GET /hang", hang_get}));

ES_SUPERVISOR(root, ES_CHILDREN({.id = "database", ES_START(database)},
                                {.id = "stopper", ES_START(stopper_server, .name = "stopper")},
                                {.id = "web", ES_START(web)}));

ES_APPLICATION(shop, .supervisor = &root);

int main(int argc, char **argv)
{
    if (argc != 3 || chdir(argv[1]) != 0)
        return 2;
    stops_itself = strcmp(argv[2], "signal") == 0;
    return es_application_run(&shop_application, (es_args){1, argv}, NULL);
}
