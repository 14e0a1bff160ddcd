/* typical.c - a small service, with twenty mistakes that are typical of a first program.
 *
 * -DMISTAKE=N selects one mistake instead of the correct line after it. tests/source/test_typical_mistakes.py checks
 * that the compiler's report is short, and that its first error is on the line of the mistake. */
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>

ES_ATOMS(counter, add, get, ok, ping, pong, total);

/* ------------------------ a server */

typedef struct {
    int64_t total;
} counter_state;

struct user {
    int64_t id;
    const char *name, *bio;
};

static es_answer counter_call(counter_state *self, es_term request, es_from from)
{
    int64_t amount;
#if MISTAKE == 1 /* a misspelled variable in a pattern */
    if (es_match(request, ES_TUPLE(add, &amuont)))
#else
    if (es_match(request, ES_TUPLE(add, &amount)))
#endif
        self->total += amount;
    else if (!es_match(request, get))
#if MISTAKE == 2 /* an atom that ES_ATOMS() does not list */
        return es_reply(ES_TUPLE(es_am_error, unsupported));
#else
        return es_reply(ES_TUPLE(es_am_error, request));
#endif
#if MISTAKE == 3 /* a dot instead of an arrow */
    return es_reply(ES_TUPLE(ok, self.total));
#elif MISTAKE == 4 /* a literal instead of a reply */
    return ES_TUPLE(ok, self->total);
#else
    return es_reply(ES_TUPLE(ok, self->total));
#endif
}

es_answer counter_cast(counter_state *self, es_term message)
{
    return es_unknown(message);
}

#if MISTAKE == 5 /* a callback with the wrong parameters */
ES_SERVER(counter_server, counter_state, .call = counter_call, .cast = counter_call);
#elif MISTAKE == 6 /* a misspelled type of the state */
ES_SERVER(counter_server, counter_stat, .call = counter_call, .cast = counter_cast);
#else
ES_SERVER(counter_server, counter_state, .call = counter_call, .cast = counter_cast);
#endif

/* ------------------------ processes */

void worker(es_term args)
{
    es_pid from;
    es_bin text;
    const char *name = "";
    es_receive {
#if MISTAKE == 7 /* a string as the variable of a pattern */
        es_case(ES_TUPLE(ping, &from, &name))
#else
        es_case(ES_TUPLE(ping, &from, &text))
#endif
            es_send(from, ES_TUPLE(pong, name));
#if MISTAKE == 8 /* a pattern without ES_TUPLE() */
        es_case(get, &from)
#else
        es_case(ES_TUPLE(get, &from))
#endif
            es_send(from, args);
        es_after(1000)
            es_exit(es_am_timeout);
    }
}

int64_t client(struct user user)
{
#if MISTAKE == 9 /* an argument that the function does not take */
    es_pid pid = es_spawn(worker, &user);
#else
    es_pid pid = es_spawn(worker, user.id);
#endif
#if MISTAKE == 10 /* a struct in a message */
    es_send(pid, ES_TUPLE(add, user));
#elif MISTAKE == 11 /* a string as the name of a process */
    es_send("counter", ES_TUPLE(add, user.id));
#else
    es_send(counter, ES_TUPLE(add, user.id));
#endif
#if MISTAKE == 12 /* a literal in a variable for a term */
    es_term request = ES_TUPLE(add, 1);
#else
    es_term request = es_keep(ES_TUPLE(add, 1));
#endif
#if MISTAKE == 13 /* a call without its timeout */
    es_term reply = es_call(counter, request);
#else
    es_term reply = es_call(counter, request, 1000);
#endif
    int64_t sum = 0;
    es_send(pid, reply);
    return es_match(reply, ES_TUPLE(ok, &sum)) ? sum : -1;
}

/* ------------------------ routes and queries */

ES_SQL(database, .address = "shop.db", ES_MIGRATIONS({1, .sql = "CREATE TABLE users (id INTEGER, bio TEXT)"}));

#define reply_json(request, x) es_http_respond((request), 200, "application/json", ES_BINARY(es_sql_to_json(x), "\n"))

void user_put(es_http *request)
{
    const char *bio = es_http_query(request, "bio");
    es_term rows, row;
#if MISTAKE == 14 /* a string or an atom in one conditional expression */
    es_must(es_sql_query(&database, 1000, &rows, "UPDATE users SET bio = $1 RETURNING id", bio ? bio : ES_SQL_NULL));
#elif MISTAKE == 15 /* the database instead of its address */
    es_must(es_sql_query(database, 1000, &rows, "UPDATE users SET bio = $1 RETURNING id", bio));
#else
    es_must(es_sql_query(&database, 1000, &rows, "UPDATE users SET bio = $1 RETURNING id", bio));
#endif
    if (!es_match(rows, ES_LIST(&row)))
        return es_http_error(request, 404, "there is no such user");
#if MISTAKE == 16 /* a string instead of a term */
    reply_json(request, ES_MAP("user", ES_MAP("id", es_map_get(row, "id"))));
#else
    reply_json(request, ES_MAP("user", ES_MAP("id", es_sql_int(row, "id", 0))));
#endif
}

void article_get(es_http *request)
{
    const struct user author = {1, "Ann", ""};
#if MISTAKE == 17 /* a misspelled member in a nested response */
    reply_json(request, ES_MAP("article", ES_MAP("author", ES_MAP("name", author.nmae))));
#elif MISTAKE == 18 /* a number as the body of a response */
    es_http_respond(request, 200, "text/plain", author.id);
#else
    reply_json(request, ES_MAP("article", ES_MAP("author", ES_MAP("name", author.name))));
#endif
}

#if MISTAKE == 19 /* a misspelled handler */
ES_HTTP(web, .listener = {.address = "127.0.0.1:8080"}, ES_ROUTES({"PUT /user", user_put}, {"GET /article", artcle_get}));
#else
ES_HTTP(web, .listener = {.address = "127.0.0.1:8080"}, ES_ROUTES({"PUT /user", user_put}, {"GET /article", article_get}));
#endif

#if MISTAKE == 20 /* a misspelled child */
ES_SUPERVISOR(root, ES_CHILDREN({.id = "database", ES_START(database)}, {.id = "counter", ES_START(countr_server)}));
#else
ES_SUPERVISOR(root, ES_CHILDREN({.id = "database", ES_START(database)}, {.id = "counter", ES_START(counter_server)}));
#endif
