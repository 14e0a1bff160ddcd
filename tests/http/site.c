/* site.c - the application that the tests of this folder talk to. VERSION 2 has a new field in the state of a
 * WebSocket. VERSION 3 has that too, and its route /version hangs, crashes or grows. VERSION 4 has an
 * invalid route. */
#include <engset.h>
#include <engset/http.h>
#include <stdio.h>
#include <stdlib.h>
#if HAS_TLS
#include <engset/tls.h>
#endif

#define TEXT_OF(x)   #x
#define NUMBER(x)    TEXT_OF(x)
#define VERSION_TEXT NUMBER(VERSION)

ES_ATOMS(room, push, boom);

enum { PIECE_BYTES = 64 << 10, TOO_MANY_BYTES = 300 << 20 };

static const char *or_null(const char *text)
{
    return text ?: "(null)";
}

static size_t size_param(es_http *request)
{
    return strtoull(es_http_param(request, "size"), NULL, 10);
}

/* ---- streams ---- */

typedef struct {
#if VERSION > 1
    int64_t added;
#endif
    int64_t count;
    bool is_websocket;
} member;

static es_answer member_init(member *self, es_term args)
{
    if (es_match(args, ES_T("crash")))
        abort();
    if (es_match(args, ES_T("refuse")))
        return es_websocket_close(4001, "no");
    if (es_match(args, ES_T("fail")))
        return es_stop(boom);
    self->is_websocket = !es_match(args, ES_T("events"));
    es_must(es_registry_join(room, 0, es_nil()));
    if (es_match(args, ES_T("leave")))
        es_answer_now(es_with_timeout(es_ok(), 300));
    return es_ok();
}

static bool is_word(es_bin bytes, const char *word)
{
    return bytes.size == strlen(word) && memcmp(bytes.data, word, bytes.size) == 0;
}

static es_answer member_packet(member *self, es_bin bytes)
{
    char text[64];
    snprintf(text, sizeof text, "version %d, message %d", VERSION, (int)++self->count);
    if (is_word(bytes, "crash"))
        es_exit(boom);
    if (is_word(bytes, "stop"))
        return es_stop(es_am_normal);
    if (bytes.size > strlen("close") && is_word(es_bytes(bytes.data, strlen("close")), "close"))
        return es_websocket_close(4003, memcpy(es_alloc(bytes.size + 1), bytes.data, bytes.size));
    if (is_word(bytes, "count"))
        es_websocket_text(text);
    else if (is_word(bytes, "latin"))
        es_websocket_text(es_err_name(es_websocket_text("\xfc")));
    else if (es_websocket_is_text())
        es_websocket_text(bytes);
    else
        es_websocket_binary(bytes);
    return es_ok();
}

static es_answer member_info(member *self, es_term message)
{
    es_bin bytes;
    if (es_is(message, es_am_timeout))
        return es_websocket_close(4002, "idle");
    if (!es_match(message, ES_TUPLE(push, &bytes)))
        return es_unknown(message);
    if (self->is_websocket)
        es_websocket_binary(bytes);
    else if (es_http_event("a\nb", NULL, "") == ES_EINVAL && es_http_event(NULL, "1\r2", "") == ES_EINVAL)
        es_http_event("push", "7", bytes);
    return es_ok();
}

static void member_terminate(member *self, es_term reason)
{
    char text[100];
    (void)self;
    es_print(text, sizeof text, reason);
    es_log(ES_LOG_NOTICE, "a member ends with %s", text);
}

ES_SERVER(member_server, member, .init = member_init, .packet = member_packet, .info = member_info,
          .terminate = member_terminate);
#if VERSION > 1
ES_CONVERT_FIELDS(member_server, "1");
#endif

/* It goes on after the listener has begun to stop. */
static es_answer stayer_drain(int *self)
{
    (void)self;
    es_websocket_text("draining");
    return es_ok();
}

static es_answer stayer_closed(int *self)
{
    (void)self;
    es_websocket_text("goodbye");
    return es_ok();
}

ES_SERVER(stayer_server, int, .drain = stayer_drain, .closed = stayer_closed);

static void socket_get(es_http *request)
{
    const char *how = es_http_query(request, "how") ?: "";
    if (strcmp(how, "late") == 0 && es_http_try_body(request, &(es_bin){0}) != ES_OK)
        return;
    es_http_respond_websocket(request, strcmp(how, "stay") == 0 ? &stayer_server : &member_server, how);
}

static void events_get(es_http *request)
{
    es_http_respond_events(request, &member_server, "events");
}

/* Answers with the number of members. */
static void push_post(es_http *request)
{
    char text[32];
    const int64_t count = es_registry_member_count(room, 0);
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    if (body.size > 0)
        es_registry_send(room, 0, ES_TUPLE(push, body));
    snprintf(text, sizeof text, "%d", (int)count);
    es_http_respond(request, 200, "text/plain", text);
}

/* ---- requests ---- */

static void version_get(es_http *request)
{
    if (VERSION == 3 && es_http_query(request, "crash"))
        es_exit(boom);
    if (VERSION == 3 && es_http_query(request, "hang"))
        es_sleep(ES_INFINITY);
    if (VERSION == 3 && es_http_query(request, "grow"))
        es_free(es_alloc(TOO_MANY_BYTES));
    es_http_respond(request, 200, "text/plain", VERSION_TEXT);
}

static void echo_any(es_http *request)
{
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    es_http_respond(request, 200, "application/octet-stream", body);
}

static void show_any(es_http *request)
{
    char peer[128];
    const es_address address = es_http_peer(request);
    es_address_print(&address, peer, sizeof peer);
    es_http_respond(request, 200, "text/plain",
                    ES_BINARY(es_http_method(request), "\n", es_http_path(request), "\n",
                              es_http_param(request, "one"), "\n", es_http_param(request, "rest"), "\n",
                              or_null(es_http_param(request, "on")), "\n",
                              or_null(es_http_query(request, "q")), "\n", es_http_query(request, NULL), "\n",
                              or_null(es_http_header(request, "x-list")), "\n",
                              or_null(es_http_cookie(request, "name")), "\n", peer));
}

static void form_post(es_http *request)
{
    const char *name, *header, *to, *type;
    if (es_http_try_form(request, "name", &name) != ES_OK)
        return;
    es_must(es_http_try_form(request, "header", &header));
    es_must(es_http_try_form(request, "to", &to));
    es_must(es_http_try_form(request, "type", &type));
    es_http_set_cookie(request, "name", or_null(name), 60);
    es_http_add_header(request, header ?: "Location", or_null(to));
    es_http_respond(request, 303, type, "");
}

static void host_get(es_http *request)
{
    es_http_set_cookie(request, "expired", "", -5);
    es_http_set_cookie(request, "session", "", ES_INFINITY);
    es_http_respond(request, 200, NULL, or_null(es_http_header(request, "host")));
}

static void refuse_get(es_http *request)
{
    es_http_error(request, 422, "not %s", es_http_query(request, "text"));
}

static void fail_get(es_http *request)
{
    const char *how = es_http_param(request, "how");
    if (es_http_query(request, "late")) {
        if (es_http_try_begin(request, 200, NULL) != ES_OK)
            return;
        if (es_http_try_write(request, "part") != ES_OK)
            return;
    }
    if (strcmp(how, "abort") == 0)
        abort();
    if (strcmp(how, "hang") == 0)
        es_sleep(ES_INFINITY);
    if (strcmp(how, "status") == 0) {
        es_http_respond(request, 99, NULL, "");
        return;
    }
    if (strcmp(how, "memory") == 0)
        es_free(es_alloc(TOO_MANY_BYTES));
    if (strcmp(how, "form") == 0)
        (void)!es_http_try_form(request, "name", &how);
    if (strcmp(how, "socket") == 0)
        es_websocket_text("no");
}

/* Waits until a push comes. */
static void wait_get(es_http *request)
{
    es_must(es_registry_join(room, 0, es_nil()));
    es_receive
        es_case(ES_TUPLE(push, ES_ANY))
            es_http_respond(request, 200, NULL, "pushed");
}

static void large_get(es_http *request)
{
    const size_t size = size_param(request);
    es_http_respond(request, 200, NULL, es_bytes(memset(es_alloc(size), 'x', size), size));
}

static void log_cleanup(const char *path)
{
    es_log(ES_LOG_NOTICE, "%s cleans up", path);
}

static void download_get(es_http *request)
{
    char *piece = memset(es_alloc(PIECE_BYTES), 'x', PIECE_BYTES);
    es_defer(log_cleanup, "download");
    if (es_http_try_begin(request, 200, "text/plain") != ES_OK)
        return;
    for (size_t left = size_param(request), size; left > 0; left -= size) {
        size = left < PIECE_BYTES ? left : PIECE_BYTES;
        if (es_http_try_write(request, es_bytes(piece, size)) != ES_OK)
            return;
    }
}

static void upload_post(es_http *request)
{
    char *piece = es_alloc(PIECE_BYTES);
    size_t total = 0;
    es_defer(log_cleanup, "upload");
    for (int64_t size; (size = es_http_try_read(request, piece, PIECE_BYTES)) > 0;)
        total += (size_t)size;
    snprintf(piece, PIECE_BYTES, "%zu", total);
    es_http_respond(request, 200, NULL, piece);
}

static void mirror_post(es_http *request)
{
    char piece[100];
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    for (int64_t size; (size = es_http_try_read(request, piece, sizeof piece)) > 0;) {
        if (es_http_try_write(request, es_bytes(piece, (size_t)size)) != ES_OK)
            return;
    }
}

static void file_get(es_http *request)
{
    es_http_respond_file(request, "public", es_http_param(request, "path"));
}

static void metrics_get(es_http *request)
{
    es_http_respond(request, 200, "text/plain", es_metrics_text());
}

static void site_before(es_http *request)
{
    if (es_http_header(request, "X-Stranger"))
        es_http_error(request, 401, "who are you?");
}

static void site_after(es_http *request, int status)
{
    if (status == 200 && es_http_header(request, "X-Regret"))
        es_http_error(request, 409, "not after all");
}

static bool site_probe(void)
{
    es_file_info info;
    const bool is_up = es_file_stat("down", &info) != ES_OK;
    es_log(ES_LOG_NOTICE, "the probe finds it %s", is_up ? "up" : "down");
    return is_up;
}

static void secure_post(es_http *request);

static const es_http_route routes[] = {
    {"/", echo_any},
    {"GET /version", version_get},
    {"POST /version", version_get},
    {"/show/{one}/{rest...}", show_any},
    {"POST /form", form_post},
    {"GET /host", host_get},
    {"GET /refuse", refuse_get},
    {"GET /fail/{how}", fail_get},
    {"GET /wait", wait_get},
    {"GET /large/{size}", large_get},
    {"GET /download/{size}", download_get},
    {"POST /upload", upload_post},
    {"POST /mirror", mirror_post},
    {"GET /files/{path...}", file_get},
    {"GET /metrics", metrics_get},
    {"GET /socket", socket_get},
    {"GET /events", events_get},
    {"POST /push", push_post},
    {"POST /secure", secure_post},
#if VERSION == 4
    {"GET /a{b}", echo_any},
#endif
    {NULL, NULL},
};

ES_HTTP(web, .listener = {.setting = "listen", .max_queued_bytes = 1 << 20, .drain_ms = 5000},
        .routes = routes, .before = site_before, .after = site_after, .message_bytes_max = 200000,
        .origins = "https://friend.example");

ES_HTTP(other, .listener = {.setting = "other"}, .routes = routes, .ping_ms = 100, .has_json_errors = true,
        .has_access_log = true, .probe = site_probe);

#if HAS_TLS
ES_HTTP(secure, .routes = routes, .request_ms = 600000,
        .listener = {.setting = "secure",
                     .handshake_ms = 600000,
                     ES_LISTENER_TLS(.certificate_file = "tls.pem", .key_file = "tls.key")});
#endif

static void secure_post(es_http *request)
{
#if HAS_TLS
    if (es_pid_is_none(es_start(&secure, 0))) {
        es_http_error(request, 500, "%s", es_last_detail());
        return;
    }
#endif
    es_http_respond(request, 204, NULL, "");
}

ES_SUPERVISOR(root, ES_CHILDREN({.id = "web", ES_START(web), .shutdown_ms = ES_INFINITY},
                                {.id = "other", ES_START(other), .shutdown_ms = ES_INFINITY}));

ES_APPLICATION(site, .version = VERSION_TEXT, .supervisor = &root,
               .env = "#{request_ms => 600000, client_ms => 600000, body_bytes_max => 500000}");
