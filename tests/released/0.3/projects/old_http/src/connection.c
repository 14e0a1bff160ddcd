/* connection.c - speaks HTTP with one client, and starts a process for each request.
 *
 * No callback waits. So a connection needs no stack, and is always free for an upgrade or a stop. */
#include "connection.h"
#include <time.h>
#include "reader.h"
#include "request.h"

ES_COUNTER(http_requests_total, "Requests that were answered.", "status");
ES_HISTOGRAM(http_request_seconds, (0.001, 0.005, 0.025, 0.1, 0.25, 1, 2.5),
             "Time of a route with its queries.");

enum {
    REQUEST_STACK_BYTES = 1 << 20, /* jansson calls itself for each level of nesting, up to 2,048 times */
    NS_PER_MS = 1000000,
};

/* What a connection waits for. Each phase has a time limit. */
enum phase {
    PHASE_HEAD,
    PHASE_BODY,
    PHASE_ROUTE,  /* the process of the request runs */
    PHASE_ANSWER, /* the client takes the answer */
    PHASE_CLOSE,  /* the client closes after the last answer */
};

typedef struct {
    struct limits limits;
    struct reader reader;
    enum phase phase;
    int64_t deadline_ns; /* of the phase */
    es_ref timer;
    int64_t timer_ns; /* when it expires, which is never after the deadline; 0: there is none */
    es_term request;  /* in PHASE_ROUTE */
    es_pid process;   /* the one that runs it */
    int64_t start_ns; /* of that process */
    bool is_head;     /* the method is HEAD */
    bool is_last;     /* the connection closes after this answer */
    bool is_draining; /* the next answer is the last */
    time_t date_s;
    char date[32]; /* that second as text */
} connection;

struct limits limits_read(void)
{
    return (struct limits){
        .request_ms = es_setting_int("old_http", "request_ms", 1, INT32_MAX),
        .client_ms = es_setting_int("old_http", "client_ms", 1, INT32_MAX),
        .body_bytes_max = es_setting_int("old_http", "body_bytes_max", 0, INT32_MAX),
    };
}

/* ---- phases ---- */

/* A timer that expires too early is kept, and starts again then. So most requests start none. */
static void timer_update(connection *self)
{
    if (self->timer_ns && self->timer_ns <= self->deadline_ns)
        return;
    if (self->timer_ns)
        es_cancel_timer(self->timer);
    self->timer_ns = self->deadline_ns;
    self->timer = es_start_timer_at(self->timer_ns / NS_PER_MS + 1, es_self(), es_nil());
}

static void phase_enter(connection *self, enum phase phase, int64_t limit_ms)
{
    self->phase = phase;
    self->deadline_ns = es_deadline_in_ms(limit_ms);
    timer_update(self);
    es_connection_pause(phase == PHASE_ROUTE || phase == PHASE_ANSWER);
}

/* ---- answers ---- */

static const char *date_get(connection *self)
{
    const time_t now_s = time(NULL);
    struct tm parts;
    if (now_s != self->date_s)
        strftime(self->date, sizeof self->date, "%a, %d %b %Y %T GMT", gmtime_r(&now_s, &parts));
    self->date_s = now_s;
    return self->date;
}

/* llhttp_status_name() aborts at a status that it does not know. */
static const char *status_name(int status)
{
#define STATUS_ROW(number, name, text) [number] = #text,
    static const char *const names[] = {HTTP_STATUS_MAP(STATUS_ROW)};
    const bool is_known = (size_t)status < sizeof names / sizeof *names && names[status];
    return is_known ? names[status] : "";
}

/* `answer` is {Status, ContentType, Body, AllowedMethods}. False: it has another form. */
static bool answer_write(connection *self, es_term answer)
{
    int status;
    es_bin type, body, methods;
    if (!es_match(answer, ES_TUPLE(&status, &type, &body, &methods)))
        return false;
    char status_text[12];
    snprintf(status_text, sizeof status_text, "%d", status);
    es_counter_add(http_requests_total(status_text), 1);
    self->is_last |= self->is_draining;

    const bool has_body = status != 204 && status != 304;
    es_connection_write("HTTP/1.1 ", status_text, " ", status_name(status), "\r\nDate: ", date_get(self),
                        "\r\nConnection: ", self->is_last ? "close" : "keep-alive",
                        "\r\nContent-Type: ", type);
    if (methods.size)
        es_connection_write("\r\nAllow: ", methods);
    if (has_body)
        es_connection_printf("\r\nContent-Length: %zu", body.size);
    if (!has_body || self->is_head)
        body.size = 0;
    es_connection_write("\r\n\r\n", body);
    phase_enter(self, PHASE_ANSWER, self->limits.client_ms);
    return true;
}

static void answer_error(connection *self, int status, const char *text)
{
    char json[200];
    snprintf(json, sizeof json, "{\"error\":\"%s\"}\n", text);
    answer_write(self, es_lend(ES_TUPLE(status, "application/json", json, "")));
}

/* Answers what the reader has refused. */
static void answer_refusal(connection *self)
{
    const int status = self->reader.error_status;
    char text[100] = "the request is not valid HTTP/1.1";
    if (status == 413)
        snprintf(text, sizeof text, "the body has more than %zu bytes", self->reader.body_bytes_max);
    else if (status == 431)
        snprintf(text, sizeof text, "the URL and the headers have more than %d bytes", HEAD_BYTES_MAX);
    else if (status == 501)
        snprintf(text, sizeof text, "Transfer-Encoding must be chunked");
    else if (llhttp_get_errno(&self->reader.parser) == HPE_INVALID_URL)
        snprintf(text, sizeof text, "the URL is not valid: percent-encode what is not printable ASCII");
    self->is_last = true;
    answer_error(self, status, text);
}

/* ---- the process of a request ---- */

static void request_log(es_term request, es_log_level level, es_term reason)
{
    char text[500];
    es_bin method, path;
    es_print(text, sizeof text, reason);
    if (es_match(request, ES_TUPLE(&method, &path, ES_ANY, ES_ANY, ES_ANY)))
        es_log_with(level,
                    ES_LOG_FIELDS({"method", (const char *)method.data}, {"path", (const char *)path.data}),
                    "a request has failed: %s", text);
}

static void request_finish(connection *self)
{
    es_histogram_observe(http_request_seconds(), (double)(es_now_ns() - self->start_ns) / 1e9);
    es_drop(self->request);
    self->request = es_none();
    self->process = ES_NO_PID;
}

static void request_start(connection *self)
{
    const es_spawn_options options = {.link = true,
                                      .stack_size_bytes = REQUEST_STACK_BYTES,
                                      .memory_limit_bytes = REQUEST_MEMORY_BYTES,
                                      .counts_all_memory = true};
    self->start_ns = es_now_ns();
    self->is_last = !self->reader.keeps_alive;
    self->request = reader_take(&self->reader);
    phase_enter(self, PHASE_ROUTE, self->limits.request_ms);
    self->process = es_spawn_opt(&options, request_main, ES_TUPLE(self->request, self->deadline_ns));
    if (es_pid_is_none(self->process)) {
        request_finish(self);
        answer_error(self, 503, "the service is overloaded");
    }
}

static void request_on_exit(connection *self, es_term reason)
{
    es_term answer;
    const bool is_answered =
        es_match(reason, ES_TUPLE(es_am_shutdown, &answer)) && answer_write(self, answer);
    if (!is_answered) {
        request_log(self->request, ES_LOG_ERROR, reason);
        answer_error(self, 500, "the request has failed: see the log of the service");
    }
    request_finish(self);
}

static void request_on_timeout(connection *self)
{
    es_send_exit(self->process, es_am_kill);
    request_log(self->request, ES_LOG_WARNING, es_from_atom(es_am_timeout));
    request_finish(self);
    answer_error(self, 503, "the request has exceeded its time limit");
}

/* ---- the server ---- */

static es_answer connection_init(connection *self, es_term args)
{
    es_trap_exit(true);
    self->limits = limits_read();
    reader_init(&self->reader, (size_t)self->limits.body_bytes_max);
    phase_enter(self, PHASE_HEAD, self->limits.client_ms);
    return es_ok();
}

/* A packet is what the reader takes. The listener keeps the requests behind it. */
static int64_t connection_frame(connection *self, es_bin input)
{
    return (int64_t)(self->phase == PHASE_CLOSE ? input.size : reader_feed(&self->reader, input));
}

static es_answer connection_packet(connection *self, es_bin bytes)
{
    if (self->phase == PHASE_CLOSE)
        return es_ok();
    self->is_head = self->reader.size > 0 && self->reader.parser.method == HTTP_HEAD;
    if (self->reader.error_status) {
        answer_refusal(self);
    } else if (self->reader.is_complete) {
        request_start(self);
    } else if (self->phase == PHASE_HEAD && self->reader.head_bytes) {
        phase_enter(self, PHASE_BODY, self->limits.client_ms);
        if (self->reader.expects_continue)
            es_connection_write("HTTP/1.1 100 Continue\r\n\r\n");
    }
    return es_ok();
}

static es_answer connection_sent(connection *self)
{
    if (self->phase != PHASE_ANSWER)
        return es_ok();
    if (!self->is_last) {
        phase_enter(self, PHASE_HEAD, self->limits.client_ms);
        return es_ok();
    }
    /* A socket that is closed while its client sends is reset, and the client may lose the last answer. */
    phase_enter(self, PHASE_CLOSE, LINGER_MS);
    const es_err error = es_shutdown(es_connection_fd(), SHUT_WR);
    return error == ES_OK ? es_ok() : es_stop(es_am_normal);
}

static es_answer connection_on_timer(connection *self)
{
    self->timer_ns = 0;
    if (es_now_ns() < self->deadline_ns)
        timer_update(self);
    else if (self->phase == PHASE_ROUTE)
        request_on_timeout(self);
    else
        return es_stop(es_am_normal);
    return es_ok();
}

static es_answer connection_info(connection *self, es_term message)
{
    es_term reason;
    if (self->phase == PHASE_ROUTE && es_match(message, ES_TUPLE(es_am_EXIT, self->process, &reason))) {
        request_on_exit(self, reason);
        return es_ok();
    }
    if (es_match(message, ES_TUPLE(es_am_timeout, self->timer, ES_ANY)))
        return connection_on_timer(self);
    /* These come from a request that was killed, and from a timer that was cancelled too late. */
    if (es_match(message, ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY)) ||
        es_match(message, ES_TUPLE(es_am_timeout, ES_ANY, ES_ANY)))
        return es_ok();
    return es_unknown(message);
}

static es_answer connection_drain(connection *self)
{
    self->is_draining = true;
    return es_ok();
}

/* A request that outlives its connection would have no time limit. The link ends none that traps exits. */
static void connection_terminate(connection *self, es_term reason)
{
    if (!es_pid_is_none(self->process))
        es_send_exit(self->process, es_am_kill);
}

ES_SERVER(connection_server, connection, .init = connection_init, .frame = connection_frame,
          .packet = connection_packet, .sent = connection_sent, .info = connection_info,
          .drain = connection_drain, .terminate = connection_terminate);
