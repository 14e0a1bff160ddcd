/* connection.c - speaks HTTP with one client, and starts a process for each request: exchange.h has their messages.
 *
 * No callback waits. So a connection needs no stack, and is always free for an upgrade or a stop. It points into a
 * version only during a canary's request. In each phase it waits either for the client or for the route, so a
 * timeout has one cause. */
#include "http/connection.h"

#include "http/head.h"
#include "http/reader.h"
#include "http/stream.h"
#include "http/trial.h"
#include "listener/protocol.h"

ES_ATOMS(request_killed, incomplete, linked_request_ended);

enum {
    REQUEST_MS = 5000,
    CLIENT_MS = 30000,
    BODY_BYTES_MAX = 1 << 20,
    MEMORY_LIMIT_BYTES = 256 << 20,
    STACK_BYTES = 1 << 20,
    IDLE_DRAIN_MS = 500,     /* for a request that is on its way when the listener stops */
    DRAIN_MS = 1500,         /* all that a connection gets then, besides .request_ms */
    ENDLESS_MS = 2000000000, /* 23 days */
    NS_PER_MS = 1000000,
};

enum phase {
    PHASE_IDLE,   /* for the first byte of a request */
    PHASE_HEAD,   /* for the rest of its head, and for a small body */
    PHASE_ROUTE,  /* for the process of the request */
    PHASE_READ,   /* that waits for more of the body */
    PHASE_WRITE,  /* that waits until the client has taken its output */
    PHASE_ANSWER, /* that has ended, and the client takes the answer */
    PHASES
};

struct connection {
    enum phase phase;
    int64_t deadline_ns; /* of the phase; INT64_MAX: none */
    int64_t end_ns;      /* once the listener stops; INT64_MAX: it does not */
    es_ref timer;
    int64_t timer_ns; /* when it expires, which is never after the deadline; INT64_MAX: there is none */
    struct esi_http_start start;
    struct esi_http_reader reader;
    size_t content_bytes;               /* of the packet that `frame` has found in PHASE_READ */
    es_pid process;                     /* of the request; ES_NO_PID: none runs */
    es_from caller;                     /* that process, in PHASE_READ and PHASE_WRITE */
    es_term body;                       /* a large answer; es_none(): none */
    es_bin unsent;                      /* its rest */
    bool is_last;                       /* the connection closes after this answer */
    bool is_chunked;                    /* the answer is */
    const struct esi_http_site *canary; /* NULL: the request runs in the version of the connection */
    struct esi_http_record record;
    struct esi_http_date date;
};

static const struct esi_http_site *connection_site(void)
{
    return esi_protocol_host()->server()->calls;
}

static const struct esi_http_site *request_site(const struct connection *c)
{
    return c->canary ?: connection_site();
}

static int64_t limit_read(const char *reader, const char *name, const char *key, int64_t min,
                          int64_t otherwise)
{
    es_term value = es_none();
    const es_err error = esi_setting_find(reader, name, key, &value);
    es_drop(value);
    return error == ES_ENOTFOUND ? otherwise : es_setting_int(name, key, min, INT32_MAX);
}

struct esi_http_limits esi_http_limits_read(const es_http_spec *spec, const char *reader)
{
    const es_atom application = spec->reads_settings ? es_application_of(es_self()) : (es_atom){0};
    const char *name = application.w ? es_atom_text(application) : NULL;
    const int64_t body_bytes_max =
        spec->body_bytes_max > INT64_MAX ? INT64_MAX : (int64_t)spec->body_bytes_max;
    return (struct esi_http_limits){
        .request_ms = limit_read(reader, name, "request_ms", 1, spec->request_ms ?: REQUEST_MS),
        .client_ms = limit_read(reader, name, "client_ms", 1, spec->client_ms ?: CLIENT_MS),
        .body_bytes_max =
            (size_t)limit_read(reader, name, "body_bytes_max", 0, body_bytes_max ?: BODY_BYTES_MAX),
    };
}

/* ---- phases ---- */

static int64_t deadline_in(int64_t time_ms)
{
    return time_ms == ES_INFINITY ? INT64_MAX : es_deadline_in_ms(time_ms);
}

static bool connection_is_draining(const struct connection *c)
{
    return c->end_ns != INT64_MAX;
}

/* A stop always ends, unless the program says otherwise. A deadline must exist even then: it marks the stop. */
static int64_t connection_drain_ms(const struct connection *c)
{
    const int64_t given_ms = connection_site()->spec->listener.drain_ms;
    if (given_ms != 0)
        return given_ms == ES_INFINITY ? ENDLESS_MS : given_ms;
    return c->start.limits.request_ms == ES_INFINITY ? REQUEST_MS : c->start.limits.request_ms;
}

/* A timer that expires too early is kept, and starts again then. So most requests start none. */
static void timer_update(struct connection *c)
{
    const int64_t due_ns = c->deadline_ns < c->end_ns ? c->deadline_ns : c->end_ns;
    if (c->timer_ns <= due_ns)
        return;
    if (c->timer_ns != INT64_MAX)
        es_cancel_timer(c->timer);
    c->timer_ns = due_ns;
    c->timer = es_send_at(due_ns / NS_PER_MS + 1, es_self(), http_timer);
}

/* The only function that changes `phase`. The listener limits the phases in which the client takes output. */
static void phase_enter(struct connection *c, enum phase phase, int64_t deadline_ns)
{
    static const bool is_allowed[PHASES][PHASES] = {
        [PHASE_IDLE] = {[PHASE_HEAD] = true},
        [PHASE_HEAD] = {[PHASE_ROUTE] = true, [PHASE_ANSWER] = true},
        [PHASE_ROUTE] = {[PHASE_READ] = true, [PHASE_WRITE] = true, [PHASE_ANSWER] = true},
        [PHASE_READ] = {[PHASE_ROUTE] = true, [PHASE_ANSWER] = true},
        [PHASE_WRITE] = {[PHASE_ROUTE] = true, [PHASE_ANSWER] = true},
        [PHASE_ANSWER] = {[PHASE_IDLE] = true},
    };
    assert(is_allowed[c->phase][phase]);
    c->phase = phase;
    c->deadline_ns = deadline_ns;
    timer_update(c);
    es_connection_pause(phase != PHASE_IDLE && phase != PHASE_HEAD && phase != PHASE_READ);
}

/* ---- the process of a request ---- */

/* Gives the turn back to the route, which waits in a call. */
static void route_resume(struct connection *c, es_bin bytes)
{
    if (!c->record.status)
        esi_protocol_host()->report(ESI_SPLIT_REQUEST);
    phase_enter(c, PHASE_ROUTE, deadline_in(c->start.limits.request_ms));
    es_must(es_reply_to(c->caller, ES_TUPLE(c->deadline_ns, bytes, (bool)(c->reader.body_bytes == 0))));
    es_drop(c->caller);
    c->caller = es_none();
}

/* Ends the route. One that waits in a call ends by itself, so that its es_defer() functions run. */
static void route_dismiss(struct connection *c)
{
    const es_pid process = c->process;
    if (es_pid_is_none(process))
        return;
    c->process = ES_NO_PID;
    if (es_is_none(c->caller) || es_unlink(process) != ES_OK ||
        es_reply_to(c->caller, es_am_shutdown) != ES_OK) {
        es_send_exit(process, es_am_kill);
        es_unlink(process);
    }
    es_drop(c->caller);
    c->caller = es_none();
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, process, ES_ANY)) {
        }
        es_after(0) {
        }
    }
}

static void route_log(const struct connection *c, es_log_level level, es_term reason)
{
    char text[500];
    es_print(text, sizeof text, reason);
    es_log_with(level, ES_LOG_FIELDS({"method", c->record.method}, {"path", c->record.path}),
                "a request has failed: %s", text);
}

/* ---- answers ---- */

static void answer_record(struct connection *c)
{
    esi_http_record_end(&c->record, request_site(c)->spec->has_access_log ? &c->start.peer : NULL);
    c->canary = NULL;
}

static bool answer_has_begun(const struct connection *c)
{
    return c->record.status != 0;
}

static bool answer_has_body(const struct connection *c, int status)
{
    return esi_http_status_has_body(status) && strcmp(c->record.method, "HEAD") != 0;
}

static struct esi_http_answer answer_of(es_term head)
{
    struct esi_http_answer answer;
    if (!es_match(head, ES_TUPLE(&answer.status, &answer.type, &answer.lines, &answer.body_bytes)))
        es_exit(es_am_badarg);
    return answer;
}

static void answer_begin(struct connection *c, const struct esi_http_answer *answer)
{
    static const char *const framings[2][2] = {
        {"", "Transfer-Encoding: chunked\r\n"},
        {"Connection: close\r\n", "Connection: close\r\nTransfer-Encoding: chunked\r\n"},
    };
    const bool is_open_ended = answer->body_bytes < 0 && answer_has_body(c, answer->status);
    c->is_chunked = is_open_ended && !c->reader.is_old;
    c->is_last |= !c->reader.keeps_alive || c->reader.expects_continue || connection_is_draining(c) ||
                  (is_open_ended && c->reader.is_old);
    c->reader.expects_continue = false;
    c->record.status = answer->status;
    esi_protocol_host()->report(answer->status >= 500 ? ESI_SPLIT_ERROR : ESI_SPLIT_OK);
    const bool is_old_and_open = c->reader.is_old && !c->is_last;
    esi_http_head_write(answer,
                        is_old_and_open ? "Connection: keep-alive\r\n" : framings[c->is_last][c->is_chunked],
                        &c->date);
}

/* Writes the next piece of the answer. After the last one the connection takes the next request, or closes. */
static es_answer answer_continue(struct connection *c)
{
    assert(c->phase == PHASE_ANSWER);
    if (c->unsent.size > 0) {
        const size_t size = c->unsent.size < ESI_HTTP_PIECE_BYTES ? c->unsent.size : ESI_HTTP_PIECE_BYTES;
        es_connection_write(es_bytes(c->unsent.data, size));
        c->unsent = es_bytes(c->unsent.data + size, c->unsent.size - size);
    }
    if (c->unsent.size > 0 || es_connection_flush() != 0)
        return es_ok();
    es_drop(c->body);
    c->body = es_none();
    if (c->is_last || c->reader.body_bytes != 0 || connection_is_draining(c))
        return es_stop(es_am_normal);
    c->reader = (struct esi_http_reader){0};
    phase_enter(c, PHASE_IDLE, deadline_in(c->start.limits.client_ms));
    return es_ok();
}

static es_answer answer_end(struct connection *c)
{
    answer_record(c);
    phase_enter(c, PHASE_ANSWER, INT64_MAX);
    return answer_continue(c);
}

/* `body` is a binary. */
static es_answer answer_whole(struct connection *c, const struct esi_http_answer *answer, es_term body)
{
    c->is_last |= c->reader.body_bytes != 0;
    answer_begin(c, answer);
    if (answer_has_body(c, answer->status)) {
        if (answer->body_bytes > ESI_HTTP_PIECE_BYTES)
            body = c->body = es_keep(body);
        if (!es_get_bin(body, &c->unsent))
            es_exit(es_am_badarg);
        c->record.body_bytes = answer->body_bytes;
    }
    return answer_end(c);
}

/* Ends the request. If an answer has begun, only the close can show that it is incomplete. */
static es_answer answer_error(struct connection *c, int status, const char *text)
{
    char body[ESI_HTTP_ERROR_BODY_BYTES];
    route_dismiss(c);
    if (answer_has_begun(c))
        return es_stop(ES_TUPLE(es_am_shutdown, incomplete));
    const char *type = esi_http_error_body(text, request_site(c)->spec->has_json_errors, body);
    const struct esi_http_answer answer = {status, esi_http_text(type), esi_http_text(""),
                                           (int64_t)strlen(body)};
    return answer_whole(c, &answer, es_lend(ES_T(esi_http_text(body))));
}

/* After such an error the next request cannot be found. */
static es_answer answer_last_error(struct connection *c, int status, const char *text)
{
    c->is_last = true;
    esi_protocol_host()->await_close();
    return answer_error(c, status, text);
}

/* ---- input ---- */

/* A small body is read before the route starts, so that no process waits for it. */
static size_t input_small_body_bytes(const struct connection *c)
{
    const int64_t size = c->reader.body_bytes;
    const bool is_small =
        size > 0 && size <= ESI_HTTP_PIECE_BYTES && (size_t)size <= c->start.limits.body_bytes_max;
    return is_small && !c->reader.expects_continue ? (size_t)size : 0;
}

static int64_t connection_frame(struct connection *c, es_bin input)
{
    if (c->phase == PHASE_READ) {
        const size_t size = input.size < ESI_HTTP_PIECE_BYTES ? input.size : ESI_HTTP_PIECE_BYTES;
        return (int64_t)esi_http_reader_body(&c->reader, (uint8_t *)(uintptr_t)input.data, size,
                                             &c->content_bytes);
    }
    if (c->phase == PHASE_IDLE) {
        if (input.data[0] == '\r' && (input.size == 1 || input.data[1] == '\n'))
            return 2;
        esi_http_record_begin(&c->record, esi_http_text(""));
        phase_enter(c, PHASE_HEAD, deadline_in(c->start.limits.client_ms));
    }
    if (!c->reader.head_bytes)
        esi_http_reader_head(&c->reader, input);
    if (c->reader.status)
        return (int64_t)(input.size < ESI_HTTP_HEAD_BYTES_MAX ? input.size : ESI_HTTP_HEAD_BYTES_MAX);
    return c->reader.head_bytes ? (int64_t)(c->reader.head_bytes + input_small_body_bytes(c)) : 0;
}

static es_bin input_find_key(es_bin head, const char *wanted, bool is_cookie)
{
    for (es_bin lines = esi_http_head_split(head).lines, name, value;
         esi_http_next_header(&lines, &name, &value);) {
        if (is_cookie ? esi_http_is(name, "Cookie") && esi_http_find_cookie(value, wanted, &value)
                      : esi_http_is(name, wanted))
            return value;
    }
    return (es_bin){0};
}

static const struct esi_http_site *input_choose_site(struct connection *c, es_bin head)
{
    const struct esi_http_site *own = connection_site();
    const es_listener_spec *canary = esi_protocol_host()->choose(&own->listener, head, input_find_key);
    c->canary = canary ? canary->server->calls : NULL;
    c->start.version = canary ? (es_atom){0} : es_release_version();
    return c->canary ?: own;
}

static es_answer input_start_route(struct connection *c, es_bin bytes)
{
    const struct esi_http_site *site = input_choose_site(c, es_bytes(bytes.data, c->reader.head_bytes));
    const es_spawn_options options = {.link = true,
                                      .stack_size_bytes = site->spec->stack_size_bytes ?: STACK_BYTES,
                                      .memory_limit_bytes =
                                          site->spec->memory_limit_bytes ?: MEMORY_LIMIT_BYTES,
                                      .counts_all_memory = true,
                                      .owns_allocations = site->spec->owns_allocations};
    phase_enter(c, PHASE_ROUTE, deadline_in(c->start.limits.request_ms));
    c->reader.body_bytes -= (int64_t)(bytes.size - c->reader.head_bytes);
    c->start.serial++;
    c->start.deadline_ns = c->deadline_ns;
    c->start.head_bytes = c->reader.head_bytes;
    c->start.unread_bytes = c->reader.body_bytes;
    c->start.is_old = c->reader.is_old;
    c->process = es_spawn_opt(&options, site->request, ES_TUPLE(es_bytes(&c->start, sizeof c->start), bytes));
    return es_pid_is_none(c->process) ? answer_error(c, 503, "the service is overloaded") : es_ok();
}

static es_answer connection_packet(struct connection *c, es_bin bytes)
{
    if (c->phase == PHASE_IDLE) /* RFC 9112, section 2.2 allows empty lines before a request */
        return es_ok();
    if (c->phase == PHASE_HEAD)
        esi_http_record_begin(&c->record, bytes);
    if (c->reader.status)
        return answer_last_error(c, c->reader.status, c->reader.error);
    if (c->phase == PHASE_HEAD)
        return input_start_route(c, bytes);
    if (c->content_bytes > 0 || c->reader.body_bytes == 0)
        route_resume(c, es_bytes(bytes.data, c->content_bytes));
    return es_ok();
}

/* ---- what the route asks for ---- */

static void command_ask_for_body(struct connection *c)
{
    if (c->reader.expects_continue)
        es_connection_write("HTTP/1.1 100 Continue\r\n\r\n");
    c->reader.expects_continue = false;
}

static void command_read(struct connection *c, int64_t deadline_ns)
{
    assert(c->reader.body_bytes != 0);
    command_ask_for_body(c);
    esi_protocol_host()->report(ESI_SPLIT_CANCEL);
    phase_enter(c, PHASE_READ, deadline_ns);
}

/* The route may still read its body, but no 100 can follow this head. */
static void command_begin(struct connection *c, es_term head)
{
    const struct esi_http_answer answer = answer_of(head);
    if (answer.status < 300)
        command_ask_for_body(c);
    answer_begin(c, &answer);
    phase_enter(c, PHASE_WRITE, INT64_MAX);
}

static void command_write(struct connection *c, es_bin bytes)
{
    assert(bytes.size > 0);
    if (c->is_chunked)
        es_connection_printf("%zx\r\n", bytes.size);
    es_connection_write(bytes, c->is_chunked ? "\r\n" : "");
    c->record.body_bytes += (int64_t)bytes.size;
    phase_enter(c, PHASE_WRITE, INT64_MAX);
}

/* Frees `c`. The stream has the server's address before the route, which keeps its version loaded, ends. */
static es_answer command_switch(struct connection *c, bool is_websocket, es_term head,
                                const es_behaviour *server, es_term args)
{
    if (connection_is_draining(c))
        return answer_error(c, 503, "the service stops");
    const struct esi_http_answer answer = answer_of(head);
    esi_http_head_write(&answer, is_websocket ? "Connection: Upgrade\r\n" : "Connection: close\r\n",
                        &c->date);
    c->record.status = answer.status;
    esi_protocol_host()->report(ESI_SPLIT_OK);
    const es_http_spec *spec = request_site(c)->spec;
    answer_record(c);
    esi_http_stream_open(spec, is_websocket, server, args, connection_drain_ms(c));
    route_dismiss(c);
    if (c->timer_ns != INT64_MAX)
        es_cancel_timer(c->timer);
    es_trap_exit(false);
    es_connection_pause(false);
    es_free(c);
    return es_ok();
}

static es_answer connection_call(struct connection *c, es_term request, es_from from)
{
    es_term command, head, args;
    es_atom kind;
    es_bin bytes;
    int64_t number;
    if (!es_match(request, ES_TUPLE(http_tag, &number, &command)))
        return es_unknown(request);
    if (number != c->start.serial || c->phase != PHASE_ROUTE) /* it has been killed */
        return es_reply(es_am_shutdown);
    c->caller = es_keep(from);
    if (es_match(command, ES_TUPLE(read_, &number))) {
        command_read(c, number);
    } else if (es_match(command, ES_TUPLE(write_, &bytes))) {
        command_write(c, bytes);
    } else if (es_match(command, ES_TUPLE(begin, &head))) {
        command_begin(c, head);
    } else if (es_match(command, ES_TUPLE(&kind, &head, &number, &args))) {
        return command_switch(c, es_atom_equal(kind, websocket), head,
                              (const es_behaviour *)(uintptr_t)number, args);
    }
    return es_noreply();
}

/* ---- the end of a route, and timeouts ---- */

static void route_count_timeout(const struct connection *c)
{
    if (answer_has_begun(c)) /* that has ended its work */
        esi_protocol_host()->report(ESI_SPLIT_REQUEST);
    esi_protocol_host()->report(ESI_SPLIT_TIMEOUT);
    esi_http_trial_timeout(connection_site(), c->start.version, c->record.start_ns);
}

static es_answer connection_on_exit(struct connection *c, es_term reason)
{
    const es_pid process = c->process;
    es_term head, body;
    c->process = ES_NO_PID;
    es_drop(c->caller);
    c->caller = es_none();
    /* A query may stop by itself at the deadline, so the route may end before its kill. */
    const bool is_late = c->phase == PHASE_ROUTE && es_now_ns() >= c->deadline_ns;
    if (is_late)
        route_count_timeout(c);
    if (!answer_has_begun(c) &&
        es_match(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(http_tag, process, &head, &body)))) {
        const struct esi_http_answer answer = answer_of(head);
        return answer_whole(c, &answer, body);
    }
    if (answer_has_begun(c) && es_match(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(http_tag, process)))) {
        es_connection_write(c->is_chunked ? "0\r\n\r\n" : "");
        return answer_end(c);
    }
    if (es_is(reason, es_am_killed) && c->start.version.w) /* as for its memory limit */
        es_release_count_failure(c->start.version, request_killed);
    if (es_match(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(http_tag, ES_ANY, ES_ANY, ES_ANY))))
        reason = es_from_atom(linked_request_ended); /* its answer is not for the log */
    if (!is_late)
        esi_protocol_host()->report(ESI_SPLIT_CRASH);
    route_log(c, ES_LOG_ERROR, reason);
    return answer_error(c, 500, "the request has failed: see the log of the service");
}

static es_answer connection_on_timer(struct connection *c)
{
    const int64_t now_ns = es_now_ns();
    if (now_ns < c->timer_ns) /* of a timer that was cancelled too late */
        return es_ok();
    c->timer_ns = INT64_MAX;
    if (now_ns < c->deadline_ns && now_ns < c->end_ns) {
        timer_update(c);
        return es_ok();
    }
    if (c->phase == PHASE_IDLE || c->phase == PHASE_WRITE || c->phase == PHASE_ANSWER)
        return es_stop(es_am_normal);
    if (now_ns < c->deadline_ns)
        return answer_last_error(c, 503, "the service stops");
    if (c->phase != PHASE_ROUTE)
        return answer_last_error(c, 408, "the request has not arrived within its time limit");
    route_count_timeout(c);
    route_log(c, ES_LOG_WARNING, es_from_atom(es_am_timeout));
    return answer_error(c, 503, "the request has exceeded its time limit");
}

/* ---- the server ---- */

/* What holds between two callbacks. */
static void connection_check(const struct connection *c)
{
    const bool route_waits = c->phase == PHASE_READ || c->phase == PHASE_WRITE;
    const bool has_route = route_waits || c->phase == PHASE_ROUTE;
    assert(has_route == !es_pid_is_none(c->process));
    assert(route_waits == !es_is_none(c->caller));
    assert(has_route || !answer_has_begun(c));
    assert(c->phase == PHASE_ANSWER || c->unsent.size == 0);
    assert(c->timer_ns <= c->deadline_ns);
    assert(c->timer_ns <= c->end_ns);
}

/* Also for a callback that runs after a crash in another one. */
static struct connection *connection_unchecked(void *state)
{
    return *(struct connection **)state;
}

static struct connection *connection_of(void *state)
{
    struct connection *c = connection_unchecked(state);
    connection_check(c);
    return c;
}

static es_answer server_init(void *state, es_term args)
{
    (void)args;
    struct connection *c = *(struct connection **)state = es_alloc(sizeof *c);
    c->start.connection = es_self();
    c->start.limits = esi_http_limits_read(connection_site()->spec, NULL);
    c->start.is_encrypted = es_connection_tls() != NULL;
    if (es_connection_addresses(&c->start.peer, NULL) != ES_OK)
        return es_stop(es_am_normal); /* the client has gone */
    c->phase = PHASE_ANSWER;
    c->end_ns = c->timer_ns = INT64_MAX;
    c->caller = c->body = es_none();
    c->process = ES_NO_PID;
    es_trap_exit(true);
    esi_protocol_host()->set_send_timeout(c->start.limits.client_ms);
    phase_enter(c, PHASE_IDLE, deadline_in(c->start.limits.client_ms));
    return es_ok();
}

static int64_t server_frame(void *state, es_bin input)
{
    return connection_frame(connection_of(state), input);
}

static es_answer server_packet(void *state, es_bin bytes)
{
    return connection_packet(connection_of(state), bytes);
}

static es_answer server_call(void *state, es_term request, es_from from)
{
    return connection_call(connection_of(state), request, from);
}

static es_answer server_info(void *state, es_term message)
{
    struct connection *c = connection_of(state);
    es_term reason;
    if (!es_pid_is_none(c->process) && es_match(message, ES_TUPLE(es_am_EXIT, c->process, &reason)))
        return connection_on_exit(c, reason);
    return es_is(message, http_timer) ? connection_on_timer(c) : es_unknown(message);
}

static es_answer server_sent(void *state)
{
    struct connection *c = connection_of(state);
    if (c->phase == PHASE_WRITE)
        route_resume(c, esi_http_text(""));
    return c->phase == PHASE_ANSWER ? answer_continue(c) : es_ok();
}

static es_answer server_drain(void *state)
{
    struct connection *c = connection_of(state);
    c->end_ns = es_deadline_in_ms(connection_drain_ms(c) + DRAIN_MS);
    if (c->phase == PHASE_IDLE && c->deadline_ns > es_deadline_in_ms(IDLE_DRAIN_MS))
        c->deadline_ns = es_deadline_in_ms(IDLE_DRAIN_MS);
    timer_update(c);
    return es_ok();
}

/* A route that outlived its connection would have no time limit. The link ends none that traps exits. */
static void server_terminate(void *state, es_term reason)
{
    struct connection *c = connection_unchecked(state);
    (void)reason;
    esi_protocol_host()->report(ESI_SPLIT_CANCEL);
    route_dismiss(c);
    if (answer_has_begun(c) && c->reader.is_old) /* without chunks a close is the end of the body */
        esi_protocol_host()->reset();
    answer_record(c);
    if (c->reader.body_bytes != 0)
        esi_protocol_host()->await_close();
}

static es_answer server_unknown(void *state, es_term message)
{
    (void)state;
    return es_unknown(message);
}

static es_err server_code_change(void *state, es_term old, es_term extra)
{
    (void)state, (void)old, (void)extra;
    return ES_OK;
}

/* {Phase, Method, Path}, of the last request. */
static es_term server_format_status(void *state, es_atom why)
{
    static const char *const names[PHASES] = {"idle", "head", "route", "read", "write", "answer"};
    const struct connection *c = connection_unchecked(state);
    (void)why;
    return es_keep(ES_TUPLE(names[c->phase], c->record.method, c->record.path));
}

static es_err server_replace_state(void *state, es_term term)
{
    (void)state, (void)term;
    return ES_EINVAL;
}

static struct esi_connection_calls server_connection_calls(void)
{
    return (struct esi_connection_calls){
        .frame = server_frame, .packet = server_packet, .drain = server_drain, .sent = server_sent};
}

const struct esi_server_calls esi_http_connection_calls = {.init = server_init,
                                                           .call = server_call,
                                                           .cast = server_unknown,
                                                           .info = server_info,
                                                           .terminate = server_terminate,
                                                           .code_change = server_code_change,
                                                           .format_status = server_format_status,
                                                           .replace_state = server_replace_state,
                                                           .connection = server_connection_calls};
