/* engset/http.h - a server of HTTP/1.1, with WebSocket and server-sent events.
 *
 *     static void hello_get(es_http *request)
 *     {
 *         es_http_reply(request, 200, "text/plain", ES_BINARY("hello, ", es_http_param(request, "name")));
 *     }
 *     ES_HTTP(web, .listener = {.address = "127.0.0.1:8080"}, ES_ROUTES({"GET /hello/{name}", hello_get}));
 *     ES_SUPERVISOR(root, ES_CHILDREN({.id = "web", ES_START(web), .shutdown_ms = ES_INFINITY}));
 *
 * This header is not part of engset.h. It belongs to a library of its own, libengset-http.so (pkg-config
 * engset-http), which uses llhttp.
 *
 * The handler of each request runs in its own process, which exits with the response. Its exit reason is
 * {shutdown, responded}, so linked processes exit with it. If it crashes, its client gets 500, and the connection
 * stays open. After an upgrade the next request runs the new routes, also on an open connection. A crash, a kill and
 * a timeout of a handler count against a version on trial. A wait for the client never does.
 *
 * Only that process may call the functions that take an es_http. What they return is valid until it exits. A string
 * has no zero byte, but need not be UTF-8. A function that waits for the client exits with `shutdown` if the client
 * is lost, is too slow, or sends an invalid body.
 *
 * These functions exit as es_exit() does, so a receive or a call ends an es_defer() function, which is logged.
 * Cleanup code must not read the body or respond. The es_defer() functions share a new .request_ms, or 30 s if
 * that is infinite; after the handler's own es_exit() they have only the rest of its time. At that limit the
 * process is killed and logged, and the remaining ones never run. The destructors of es_own() always run. The
 * response is sent after all cleanup code, even if that fails.
 *
 * docs/how-to/http.md lists the limits and their statuses. Source: modelled on Cowboy. The macros are C only. */
#ifndef ENGSET_HTTP_H
#define ENGSET_HTTP_H

#include <engset/listener.h>

ES_BEGIN_DECLS

/* ------------------------ the server */

/* One request. */
typedef struct es_http es_http;

/* `pattern` is a method, a space and a path, such as "GET /rooms/{room}". GET also serves HEAD, and a path
 * alone serves each method. {name} matches one segment that is not empty. {name...} stands last, and matches
 * the rest of the path, which may be empty. `function` is the handler: to return without a response is a crash. */
typedef struct es_http_route {
    const char *pattern;
    void (*function)(es_http *request);
} es_http_route;

/* Describes a server. ES_HTTP() takes its fields. A field that is 0 has its default. After an upgrade the times
 * and sizes apply to new connections. */
typedef struct es_http_spec {
    /* The address, the setting, ES_LISTENER_TLS() and so on. The library sets .server, .max_packet_bytes and
     * .send_timeout_ms. .drain_ms is the time that requests have after a stop. By default each connection then ends
     * within .request_ms plus 1.5 s plus 2 s of lingering, unless its server hangs in a callback. */
    es_listener_spec listener;
    /* ES_ROUTES(). The first that matches runs, and the log warns of one that never can. Without a match the client
     * gets 404, or 405 with Allow. */
    const es_http_route *routes;
    /* Middleware: runs first in the process of each request, also if no route matches. It may respond instead of the
     * handler. The library's own errors keep its headers, except those that describe a body or allow caching. */
    void (*before)(es_http *request);
    /* Runs in that process once, when it has chosen the status of its response. It may add headers, or give another
     * response by es_http_reply() or es_http_refuse(). */
    void (*after)(es_http *request, int status);
    /* Returns whether the services that the routes need, such as a database, answer. With it a timeout counts
     * against a version only if a probe before the request and one after it have succeeded. A timeout starts it, in
     * a process of its own that has 1 s. One probe runs at a time. */
    bool (*probe)(void);
    /* The time limit of a handler; 0: 5,000. The client then gets 503, and the process is killed. The time begins
     * again after each wait for the client, so a stream may last as long as it makes progress. */
    int64_t request_ms;
    /* How long a client may take for its headers, take for the body of es_http_body(), or make no progress in a
     * stream or in reading a response; 0: 30,000. */
    int64_t client_ms;
    /* The time between two pings of a WebSocket, or two comments among events; 0: 30,000. A WebSocket that has sent
     * nothing between two pings is closed, unless it is still reading the output before the ping. */
    int64_t ping_ms;
    size_t body_bytes_max;     /* of es_http_body(), in addition to .memory_limit_bytes; 0: 1 MiB */
    size_t message_bytes_max;  /* of a message that a WebSocket receives; 0: 1 MiB */
    size_t memory_limit_bytes; /* of a request, as with .counts_all_memory of es_spawn_options; 0: 256 MiB */
    size_t stack_size_bytes;   /* of a request; 0: 1 MiB */
    /* The origins, besides the server's own, whose pages may open a WebSocket or events. Spaces separate them:
     * "https://a.example https://b.example:8443". "*" allows all. Their events get the headers of CORS,
     * unless the route adds Access-Control-Allow-Origin; with "*" those allow no cookies. */
    const char *origins;
    /* The settings request_ms, client_ms and body_bytes_max of the listener's application override those fields. */
    bool reads_settings;
    /* The body of an error is {"error":Text} as application/json. Otherwise it is plain text. */
    bool has_json_errors;
    /* Each response is logged at the level notice, with the fields peer, method, path, status, bytes and ms. */
    bool has_access_log;
    bool owns_allocations; /* of a request, as in es_spawn_options */
    int64_t keep_alive_ms; /* how long a connection may be idle before a request; 0: .client_ms */
    /* The peers whose X-Forwarded-For and X-Forwarded-Proto are believed, separated by spaces: addresses, networks, and
     * "unix" for a Unix socket, as in "127.0.0.1 10.0.0.0/8 ::1". They must write both headers. NULL: none. */
    const char *trusted_proxies;
    bool except_descriptors; /* for .owns_allocations, as in es_spawn_options */
    /* A callback of a WebSocket or event server may take any time after its client has left. Otherwise the
     * server is killed once that callback has run for .client_ms. A binary of 0.4.0 implies this. */
    bool finishes_callbacks;
    ESI_RESERVED(102);
} es_http_spec;

/* What a handler or the middleware can change for one request. A field that is 0 changes nothing. */
typedef struct es_http_options {
    int64_t
        request_ms; /* as in es_http_spec; the time begins again. A stop of the listener keeps its own limit */
    size_t body_bytes_max; /* as in es_http_spec */
    /* When the client has gone, the process gets the exit signal `shutdown`, so es_own() cleans up and es_defer() does
     * not. The end of the client's input counts as gone. By default a handler continues. */
    bool stops_with_client;
    /* Instead, the process gets the atom http_closed as a message. It then has as much time as es_defer() functions
     * have, and should end with any response, which is dropped. */
    bool watches_client;
    /* es_http_write() collects up to 64 KiB. They are also sent by an empty write, before a wait for the body, and when
     * the handler returns. Only a write that sends restarts .request_ms. */
    bool buffers_writes;
    ESI_RESERVED(45);
} es_http_options;

ES_API void esi_http_configure(es_http *request, const es_http_options *options);
#ifndef __cplusplus
#if ESI_HIDES_MACROS
#pragma GCC system_header
#endif

/* Takes fields of es_http_options, as in es_http_configure(request, .request_ms = 60000). For a negative time, or both
 * .stops_with_client and .watches_client, the process exits with {badarg, http_configure}. Process only. */
#define es_http_configure(request, ...) esi_http_configure((request), &(const es_http_options){__VA_ARGS__})
#endif

/* ------------------------ reading a request */

/* Returns the method, such as "GET". Process only. */
ES_API const char *es_http_method(es_http *request);

/* Returns the path, decoded and without the query. Process only. */
ES_API const char *es_http_path(es_http *request);

/* Returns what {name} or {name...} of the route has matched, decoded. So it may contain a slash. NULL: the route
 * has no such name, or no route matches. Process only. */
ES_API const char *es_http_param(es_http *request, const char *name);

/* Returns the first value of `name` in the query, decoded. NULL: there is none. With `name` NULL it returns the
 * whole query, as it was sent. Process only. */
ES_API const char *es_http_query(es_http *request, const char *name);

/* Returns the value of a header, whatever the case of `name`. Several values are joined by ", ". NULL: there is
 * none. If the request line has a URL with a host, that is the value of Host. Process only. */
ES_API const char *es_http_header(es_http *request, const char *name);

/* Returns the value of a cookie, percent-decoded. NULL: there is none, or it has %00. Process only. */
ES_API const char *es_http_cookie(es_http *request, const char *name);

/* As es_http_query(), for a text field of a form: application/x-www-form-urlencoded, or multipart/form-data if `name`
 * is not NULL. It reads the form by es_http_body(). If es_http_next_upload() was called first, it reads nothing, and
 * knows the fields before the current file. It responds with 415 to another type, and with 400 to a zero byte or
 * invalid syntax. Process only. */
ES_API const char *es_http_form(es_http *request, const char *name);

/* As es_http_query() and es_http_form(), but return all values of `name` in their order, and then NULL. Process only. */
ES_API const char *const *es_http_query_values(es_http *request, const char *name);
ES_API const char *const *es_http_form_values(es_http *request, const char *name);

/* A file of a form. The client has chosen all of these strings. */
typedef struct es_http_upload {
    const char *name;     /* of the form's field */
    const char *filename; /* not empty, without a slash or a backslash, and neither "." nor ".." */
    const char *type;     /* its Content-Type; "text/plain" if it has none */
    ESI_RESERVED(16);
} es_http_upload;

/* Reads a form up to its next file, whose content es_http_read() then returns. NULL: there are no more files, and
 * es_http_form() knows all fields. It waits at most .client_ms. Everything that es_http_read() does not return counts
 * for .body_bytes_max: fields, headers and skipped files. Errors as es_http_form(). A first es_http_body() after it
 * exits with {badarg, http_body}. Process only. */
ES_API const es_http_upload *es_http_next_upload(es_http *request);

/* Returns the client's address, as es_connection_addresses() does. Behind .trusted_proxies it is the last address of
 * X-Forwarded-For that is not one of them, with port 0. Process only. */
ES_API es_address es_http_peer(es_http *request);

/* Returns "https" or "http". Behind .trusted_proxies that follows the last X-Forwarded-Proto. Process only. */
ES_API const char *es_http_scheme(es_http *request);

/* Returns the time of es_now_ns() at which the process is killed, unless it waits for its client before, or
 * a debugger stops it. Process only. */
ES_API int64_t es_http_deadline_ns(es_http *request);

/* Returns the body, or what es_http_read() has left of it. A zero byte follows it. It waits at most .client_ms,
 * and responds with 413 to more than .body_bytes_max. A further call returns the same. Process only. */
ES_API es_bin es_http_body(es_http *request);

/* Reads at most `size` bytes of the body or the current upload, and returns their number: 0 at its end. It waits at most
 * .client_ms. The client has to wait while the route does not read, and the route decides how much it accepts. If
 * the client expects 100 Continue, the first read sends that, or es_http_begin() with a status below 300. Process
 * only. */
ES_API size_t es_http_read(es_http *request, void *buffer, size_t size);

/* ------------------------ responding */

/* Adds a header to the response. It responds with 500 instead, and logs the cause, if `name` is invalid,
 * `value` has a control character, or the headers exceed 32 KiB; and for Connection, Date and
 * Transfer-Encoding, which the library writes. If the invalid string is a constant, that 500 counts as a
 * failure of a version on trial. After es_http_begin() the process exits with {badarg, http_reply}.
 *
 * Content-Type is the type for es_http_file(), and for a response whose `type` is NULL. Content-Length is the length
 * for es_http_begin(); other responses have their real length. Process only. */
ES_API void es_http_add_header(es_http *request, const char *name, const char *value);

/* Adds a Set-Cookie with `value` percent-encoded, Path=/, HttpOnly, SameSite=Lax, and with https Secure. It lasts
 * `max_age_s`. With ES_INFINITY it ends with the browser's session; another value below 1 removes it. For other
 * attributes use es_http_add_header(). Process only. */
ES_API void es_http_set_cookie(es_http *request, const char *name, const char *value, int64_t max_age_s);

ES_API ES_NORETURN void esi_http_reply(es_http *request, int status, const char *type, const esi_piece *body);
#ifndef __cplusplus
/* Responds, and exits. `status` is from 200 to 599, and `type` is the Content-Type or
 * NULL. `body` is a string, an es_bin, an ES_BINARY(), or a term that is a binary. Another status, or a second
 * response, ends the process with {badarg, http_reply}. Process only. */
#define es_http_reply(request, status, type, body) \
    esi_http_reply((request), (status), (type), ESI_HTTP_BYTES(body))
#endif

/* As es_http_reply(), with an error text that is formatted as by printf(3), and cut at 500 bytes. See
 * .has_json_errors. Process only. */
ES_API ES_NORETURN void es_http_refuse(es_http *request, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Responds with the file `path` of `folder`, and ends the process. `path` may come from the client. If it is empty
 * or ends with a slash, index.html is added. By default the type follows from the extension. The response has ETag and
 * Last-Modified, and heeds conditions (304, 412) and one range (206, 416).
 *
 * The client gets 404 for NULL, for what is no regular file, for a name that is empty (a//b) or begins with a
 * dot, except .well-known, and for a symbolic link that leads out of the folder. An error has Cache-Control:
 * no-store instead of the headers that describe the file or allow caching. Process only.
 * Not in a simulated world. */
ES_API ES_NORETURN void es_http_file(es_http *request, const char *folder, const char *path);

/* Begins a response whose body es_http_write() sends, and which ends when the handler returns. If it crashes,
 * the connection is closed, or with HTTP/1.0 reset, and the client sees that the body is incomplete. The connection is
 * also closed if the body differs from a Content-Length, and no part of a write that exceeds it is sent. For HEAD, 204
 * and 304 the process exits here. Otherwise as es_http_reply(). Process only. */
ES_API void es_http_begin(es_http *request, int status, const char *type);

ES_API void esi_http_write(es_http *request, const esi_piece *bytes);
#ifndef __cplusplus
/* Sends `bytes`, which are as the body of es_http_reply(), and waits until the system has taken them, unless
 * .buffers_writes is set. Before es_http_begin() the process ends with {badarg, http_write}. Process only. */
#define es_http_write(request, bytes) esi_http_write((request), ESI_HTTP_BYTES(bytes))
#endif

/* ------------------------ WebSocket and server-sent events */

ES_API ES_NORETURN void esi_http_websocket(es_http *request, const es_behaviour *server, es_term args);
ES_API ES_NORETURN void esi_http_events(es_http *request, const es_behaviour *server, es_term args);
#ifndef __cplusplus
/* Accepts a WebSocket, or begins a stream of server-sent events, and ends the process of the request. The process
 * of the connection becomes `server`, an ES_SERVER(), whose init gets a copy of `args`. It is a child of the
 * listener, with the limits of .listener, and changes over at an upgrade. Of the callbacks of engset/listener.h it
 * may have:
 *
 *   packet(self, bytes)   gets each whole message of a WebSocket. A text is valid UTF-8
 *   closed(self)          the client has closed. The server stops afterwards. Default: es_stop(normal)
 *   drain(self)           the listener stops, and waits for .request_ms. Default: close, with the code 1001
 *   sent(self)            the system has taken all output
 *
 * The library sends and answers pings, which cancel no es_with_timeout(). When the server stops it closes the
 * WebSocket: with 1000 after `normal`, 1001 after `shutdown`, and 1011 after a crash. It stops the server with
 * {shutdown, Cause}: `timeout` (no answer to a ping), `bad_packet` (the client breaks the protocol, or exceeds
 * .message_bytes_max), or a cause of engset/listener.h, such as `max_queued_bytes` for a client that reads too
 * slowly. An exit signal that ends the server closes the connection without a code. After the client has closed the
 * connection, a callback that runs for .client_ms is killed, within twice that time plus 1 s.
 *
 * Events end as a complete body after `normal`, and after the server's own `shutdown` unless the listener is stopping.
 * Otherwise the last chunk is missing. For HTTP/1.0, and in a program that uses es_connection_fd(), events have no
 * chunks, and a TCP connection is reset instead.
 *
 * The client gets 403 if it names an Origin that is neither its Host nor in .origins, and 426 or 400 if it does
 * not ask for a WebSocket as RFC 6455 says. To choose a subprotocol, add Sec-WebSocket-Protocol. Process only. */
#define es_http_websocket(request, server, args) esi_http_websocket((request), (server), esi_lend(ES_T(args)))
#define es_http_events(request, server, args)    esi_http_events((request), (server), esi_lend(ES_T(args)))
#endif

ES_API es_err esi_websocket_send(bool is_text, const esi_piece *bytes);
#ifndef __cplusplus
/* Send one message, which is as the body of es_http_reply(). They never wait. ES_EINVAL: the text is not UTF-8,
 * and nothing is sent. Otherwise as es_connection_writev().
 *
 * A process that is no server of a WebSocket ends with {badarg, websocket}, also in the next two functions.
 * Process only. */
#define es_websocket_text(text)    esi_websocket_send(true, ESI_HTTP_BYTES(text))
#define es_websocket_binary(bytes) esi_websocket_send(false, ESI_HTTP_BYTES(bytes))
#endif

/* In the callback `packet`: is the message a text? Process only. */
ES_API bool es_websocket_is_text(void);

/* Closes the WebSocket with a code of RFC 6455 and a reason, which may be NULL and is cut at 123 bytes. Returns
 * es_stop(normal), for the callback to return. An invalid code counts as 1011. Process only. */
ES_API es_answer es_websocket_close(int code, const char *reason);

ES_API es_err esi_http_event(const char *name, const char *id, const esi_piece *data);
#ifndef __cplusplus
/* Sends one event, and never waits. `name` and `id` may be NULL. `data` is as the body of es_http_reply(), and may
 * have several lines. ES_EINVAL: `name` or `id` has a line end, and nothing is sent. Otherwise as
 * es_connection_writev(). A process that is no server of events ends with {badarg, http_event}. Process only. */
#define es_http_event(name, id, data) esi_http_event((name), (id), ESI_HTTP_BYTES(data))
#endif

/* ------------------------ for the macros */

/* What ES_HTTP() defines. esi_http_prepare() fills `calls` and `listener` when the module is loaded. */
struct esi_http_site {
    struct esi_server_calls calls;
    es_listener_spec listener;
    const es_http_spec *spec;
    const es_behaviour *connection;
    void (*request)(es_term args); /* lies in the module, so that the process belongs to its version */
    bool has_warned;
    ESI_RESERVED(63);
};
ES_API void esi_http_prepare(struct esi_http_site *site);
ES_API ES_NORETURN void esi_http_main(const struct esi_http_site *site, const es_behaviour *listener,
                                      es_term args);
ES_API ES_NORETURN void esi_http_request_main(const struct esi_http_site *site, es_term args);

ES_END_DECLS

#ifndef __cplusplus
#include <engset/strict.h>

#define ESI_HTTP_BYTES(x) ((const esi_piece[]){ESI_PIECE(~, x)})

/* In ES_HTTP(): the routes, each as {pattern, function}. */
#define ES_ROUTES(...)                \
    .routes = (const es_http_route[]) \
    {                                 \
        __VA_ARGS__,                  \
        {                             \
            NULL, NULL                \
        }                             \
    }

/* Defines `const es_behaviour web`, a listener (engset/listener.h) that speaks HTTP. The other arguments are the
 * fields of es_http_spec. Write it at file scope. An invalid pattern, origin or limit fails its start with
 * {listen, Text}, and refuses an upgrade. */
#define ES_HTTP(web, ...)                                                                                \
    static const es_http_spec web##_spec = {__VA_ARGS__};                                                \
    static struct esi_http_site esi_http_site_##web;                                                     \
    static void web##_main(es_term args);                                                                \
    static void web##_connection_main(es_term args);                                                     \
    const es_behaviour web = {#web, web##_main, 2 * sizeof(void *), &esi_http_site_##web.listener, {0}}; \
    static const es_behaviour web##_connection = {                                                       \
        #web "_connection", web##_connection_main, sizeof(uintptr_t), &esi_http_site_##web.calls, {0}};  \
    static const struct {                                                                                \
        const struct es_struct_descriptor *state;                                                        \
        void (*code_change)(void);                                                                       \
        void (*init)(void);                                                                              \
    } web##_connection_has = {NULL, NULL, NULL};                                                         \
    ESI_PART_OF(web, ESI_PART_SUPERVISOR)                                                                \
    ESI_PART_WITH_STATE(web##_connection, ESI_PART_SERVER, uintptr_t)                                    \
    ESI_CLOSES(web)                                                                                      \
    static void web##_main(es_term args)                                                                 \
    {                                                                                                    \
        esi_http_main(&esi_http_site_##web, &web, args);                                                 \
    }                                                                                                    \
    static void web##_connection_main(es_term args)                                                      \
    {                                                                                                    \
        esi_server_main(&web##_connection, args);                                                        \
    }                                                                                                    \
    static void web##_request(es_term args)                                                              \
    {                                                                                                    \
        esi_http_request_main(&esi_http_site_##web, args);                                               \
    }                                                                                                    \
    __attribute__((constructor(200))) static void web##_prepare(void)                                    \
    {                                                                                                    \
        esi_http_site_##web.spec = &web##_spec;                                                          \
        esi_http_site_##web.connection = &web##_connection;                                              \
        esi_http_site_##web.request = web##_request;                                                     \
        esi_http_prepare(&esi_http_site_##web);                                                          \
    }                                                                                                    \
    _Static_assert(1, "")
#endif
#endif
