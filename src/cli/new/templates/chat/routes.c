/* routes.c - the page, the login, the rooms, health and metrics.
 *
 * Each request runs in its own process, which owns what it gets from malloc() and fopen(). Register a descriptor
 * with es_own_fd(), and allocate what must outlive the request in an ES_UNOWNED block. */
#include <sys/random.h>
#include "chat.h"

/* Defines a route that answers with a file. The assembler puts the file into the module. */
#define FILE_ROUTE(name, path, type)                                                             \
    extern const char name##_text[] __attribute__((visibility("hidden")));                       \
    __asm__(".pushsection .rodata\n" #name "_text: .incbin \"" path "\"\n.byte 0\n.popsection"); \
    static void name(es_http *request)                                                           \
    {                                                                                            \
        es_http_add_header(request, "Content-Security-Policy",                                   \
                           "default-src 'self'; frame-ancestors 'none'");                        \
        es_http_reply(request, 200, type "; charset=utf-8", name##_text);                        \
    }

FILE_ROUTE(page_get, "page/index.html", "text/html")
FILE_ROUTE(style_get, "page/chat.css", "text/css")
FILE_ROUTE(script_get, "page/chat.js", "text/javascript")

/* Returns the rows of one statement. After an error it responds, and does not return. */
#define query(request, sql, ...) query_run((request), (sql), es_lend(ES_LIST(__VA_ARGS__)))

static es_term query_run(es_http *request, const char *sql, es_term parameters)
{
    es_term rows = es_nil();
    const es_err error = database_run(sql, parameters, &rows);
    if (error == ES_ERANGE)
        es_http_refuse(request, 400, "a value does not fit into the database");
    if (error != ES_OK)
        es_http_refuse(request, 503, "the database is not available");
    return rows;
}

/* Counts the code points of UTF-8: all bytes but continuation bytes. The database rejects invalid UTF-8. */
static size_t character_count(const char *text)
{
    size_t count = 0;
    for (; *text; text++)
        if ((*text & 0xc0) != 0x80)
            count++;
    return count;
}

/* Returns the user's name, or responds with 401. */
static es_term session_name(es_http *request)
{
    const char *token = es_http_cookie(request, "my_app");
    if (!token || token[strspn(token, "0123456789abcdef")])
        es_http_refuse(request, 401, "log in first");
    const es_term rows = query(request, "SELECT name FROM sessions WHERE token = $1", token);
    es_term name;
    if (!es_match(rows, ES_LIST(ES_MAP("name", &name))))
        es_http_refuse(request, 401, "log in first");
    return name;
}

/* It believes each name: check a password here. The cookie has a random token, which all nodes can look up. */
static void login_post(es_http *request)
{
    const char *name = es_http_form(request, "name");
    if (!name || !*name || character_count(name) > NAME_CHARACTERS_MAX)
        es_http_refuse(request, 400, "a name has 1 to %d characters", NAME_CHARACTERS_MAX);
    unsigned long long secret[2];
    char token[2 * sizeof secret + 1];
    if (getrandom(secret, sizeof secret, 0) != sizeof secret)
        es_exit("there are no random bytes");
    snprintf(token, sizeof token, "%016llx%016llx", secret[0], secret[1]);
    query(request, "INSERT INTO sessions VALUES ($1, $2)", token, name);
    es_http_set_cookie(request, "my_app", token, ES_INFINITY);
    es_http_reply(request, 204, NULL, "");
}

static void logout_post(es_http *request)
{
    session_name(request);
    const char *token = es_http_cookie(request, "my_app");
    query(request, "DELETE FROM sessions WHERE token = $1", token);
    es_pg_send(es_am_pg, sessions, ES_TUPLE(logged_out, token), PUSH_MS);
    es_http_set_cookie(request, "my_app", "", 0);
    es_http_reply(request, 204, NULL, "");
}

static void rooms_get(es_http *request)
{
    const es_term name = session_name(request);
    const es_term rows = query(request, "SELECT name, last FROM rooms ORDER BY last DESC, name LIMIT 100");
    const char *json =
        es_sql_to_json(ES_MAP("name", name, "rooms", rows, "node", es_atom_text(es_node_name())));
    es_http_reply(request, 200, "application/json", json);
}

static const char *room_name(es_http *request)
{
    const char *room = es_http_param(request, "room");
    if (strlen(room) > NAME_CHARACTERS_MAX || room[strspn(room, "abcdefghijklmnopqrstuvwxyz0123456789-")])
        es_http_refuse(request, 404, "the name of a room has up to %d of a-z, 0-9 and -",
                       NAME_CHARACTERS_MAX);
    return room;
}

static int64_t message_number(es_http *request, const char *parameter, int64_t if_missing)
{
    const char *text = es_http_query(request, parameter);
    if (!text)
        return if_missing;
    if (!*text || text[strspn(text, "0123456789")])
        es_http_refuse(request, 400, "%s must be the number of a message", parameter);
    return strtoll(text, NULL, 10);
}

/* Responds with the page before the number ?before=, or with the newest page. Its newest message is first. */
static void history_get(es_http *request)
{
    session_name(request);
    const char *room = room_name(request);
    const int64_t before = message_number(request, "before", INT64_MAX);
    const char *sql = "SELECT * FROM messages WHERE room = $1 AND number < $2 ORDER BY number DESC LIMIT $3";
    const es_term rows = query(request, sql, room, before, PAGE_MESSAGES);
    es_http_reply(request, 200, "application/json", es_sql_to_json(rows));
}

/* The WebSocket sends the messages after the number ?after=, or the newest page, and then each new one. */
static void room_get(es_http *request)
{
    session_name(request);
    const char *room = room_name(request);
    const int64_t after = message_number(request, "after", NEWEST_PAGE);
    es_http_websocket(request, &socket_server, ES_TUPLE(room, es_http_cookie(request, "my_app"), after));
}

/* For a probe that restarts the service, as a dead lock requires. It needs no database, which a restart
 * would not repair. */
static void live_get(es_http *request)
{
    es_http_reply(request, es_node_needs_restart() ? 503 : 204, NULL, "");
}

/* For a load balancer. The query responds with 503 if the database is unavailable. */
static void health_get(es_http *request)
{
    query(request, "SELECT 1");
    es_http_reply(request, 200, "application/json", es_sql_to_json(ES_MAP("status", "ok")));
}

/* For Prometheus. Each client can read it, so let the proxy in front of the service reject this path. */
static void metrics_get(es_http *request)
{
    const char *text = es_metrics_text();
    if (!text)
        es_http_refuse(request, 503, "%s", es_last_detail());
    es_http_reply(request, 200, "text/plain; version=0.0.4; charset=utf-8", text);
}

/* A user has a WebSocket, and at times a few HTTP connections. Each needs a descriptor: see `ulimit -n`. */
ES_HTTP(web,
        .listener = {.address = "127.0.0.1:8080",
                     .setting = "listen",
                     .socket_name = "web",
                     .max_connections = 60000},
        .keep_alive_ms = 75000, /* longer than the 60 s of common load balancers */
        .owns_allocations = GUARDED, .except_descriptors = true, /* see the Makefile */
        .request_ms = 2 * QUERY_MS, .body_bytes_max = TEXT_BYTES_MAX, .message_bytes_max = TEXT_BYTES_MAX,
        ES_ROUTES({"GET /", page_get}, {"GET /chat.css", style_get}, {"GET /chat.js", script_get},
                  {"GET /live", live_get}, {"GET /health", health_get}, {"GET /metrics", metrics_get},
                  {"POST /login", login_post}, {"POST /logout", logout_post}, {"GET /rooms", rooms_get},
                  {"GET /rooms/{room}", room_get}, {"GET /rooms/{room}/messages", history_get}));
