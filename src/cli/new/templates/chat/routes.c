/* routes.c - the page, the login, and the way into a room. Each request runs in a process of its own. */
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

static es_term session_name(es_http *request)
{
    const char *token = es_http_cookie(request, "my_app");
    es_term name;
    if (!token || token[strspn(token, "0123456789abcdef")] ||
        !es_match(query("SELECT name FROM sessions WHERE token = $1", token), ES_LIST(ES_MAP("name", &name))))
        es_http_refuse(request, 401, "log in first");
    return name;
}

/* It believes each name: check a password here. The cookie has a random token, which all nodes can look up. */
static void login_post(es_http *request)
{
    const char *name = es_http_form(request, "name");
    if (!name || !*name || strlen(name) > NAME_BYTES_MAX)
        es_http_refuse(request, 400, "a name has 1 to %d bytes", NAME_BYTES_MAX);
    unsigned long long secret[2];
    char token[2 * sizeof secret + 1];
    if (getrandom(secret, sizeof secret, 0) != sizeof secret)
        es_exit("there are no random bytes");
    snprintf(token, sizeof token, "%016llx%016llx", secret[0], secret[1]);
    const es_err error =
        es_sql_query(&database, QUERY_MS, NULL, "INSERT INTO sessions VALUES ($1, $2)", token, name);
    if (error != ES_OK)
        es_http_refuse(request, error == ES_ERANGE ? 400 : 503, "the name cannot be stored");
    es_http_set_cookie(request, "my_app", token, ES_INFINITY);
    es_http_reply(request, 204, NULL, "");
}

static void logout_post(es_http *request)
{
    session_name(request);
    query("DELETE FROM sessions WHERE token = $1", es_http_cookie(request, "my_app"));
    es_http_set_cookie(request, "my_app", "", 0);
    es_http_reply(request, 204, NULL, "");
}

static void rooms_get(es_http *request)
{
    const es_term name = session_name(request);
    const es_term rooms = query("SELECT name, last FROM rooms ORDER BY last DESC, name LIMIT 100");
    const char *json =
        es_sql_to_json(ES_MAP("name", name, "rooms", rooms, "node", es_atom_text(es_node_name())));
    es_http_reply(request, 200, "application/json", json);
}

/* The client gets the messages behind the number ?after=, and then each new one. */
static void room_get(es_http *request)
{
    const es_term name = session_name(request);
    const char *room = es_http_param(request, "room"), *after = es_http_query(request, "after");
    if (strlen(room) > NAME_BYTES_MAX || room[strspn(room, "abcdefghijklmnopqrstuvwxyz0123456789-")])
        es_http_refuse(request, 404, "the name of a room has up to %d of a-z, 0-9 and -", NAME_BYTES_MAX);
    const uint32_t last = after ? (uint32_t)strtoul(after, NULL, 10) : 0;
    es_http_websocket(request, &socket_server, ES_TUPLE(room, name, last));
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:8080", .setting = "listen", .socket_name = "web"},
        .request_ms = 2 * QUERY_MS, .body_bytes_max = TEXT_BYTES_MAX, .message_bytes_max = TEXT_BYTES_MAX,
        ES_ROUTES({"GET /", page_get}, {"GET /chat.css", style_get}, {"GET /chat.js", script_get},
                  {"POST /login", login_post}, {"POST /logout", logout_post}, {"GET /rooms", rooms_get},
                  {"GET /rooms/{room}", room_get}));
