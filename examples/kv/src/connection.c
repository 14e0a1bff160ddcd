/* connection.c - the server of one connection: it decides when each request runs. */
#include "commands.h"
#include "resp.h"

enum {
    BATCH_BYTES = 64 << 10,          /* of a long answer; the next batch waits until this one is sent */
    TRANSACTION_BYTES_MAX = 8 << 20, /* half of .memory_limit_bytes */
    OVERHEAD_BYTES = 128,            /* at most, of a request in the queue, or of an answer */
};

typedef struct {
    session session;
    enum { DIRECT, QUEUEING, ABORTED } mode; /* the last two between MULTI and EXEC */
    es_queue requests;                       /* of a transaction; after EXEC those that have not run yet */
    size_t requests_bytes;
    bool is_paused;
} connection;

static void connection_run(connection *self, es_bin name, int64_t count, es_bin words)
{
    const command *found = command_find(&self->session, name, count, false);
    if (found)
        found->run(&self->session, words);
}

/* ---- the answers of MGET and EXEC, which may have any size ---- */

static bool connection_is_answering(const connection *self)
{
    return !es_is_none(self->session.mget) || (self->mode == DIRECT && es_queue_length(&self->requests) > 0);
}

static void connection_step(connection *self)
{
    if (!es_is_none(self->session.mget)) {
        session_continue_mget(&self->session);
        return;
    }
    es_bin words;
    es_term request = es_queue_pop(&self->requests);
    if (es_get_bin(request, &words)) {
        const int64_t count = resp_count(&words) - 1;
        const es_bin name = resp_word(&words);
        connection_run(self, name, count, words);
    }
    es_drop(request);
}

/* Further requests wait until the answer is complete, since answers must keep their order. */
static es_answer connection_update_pause(connection *self)
{
    const bool must_wait = connection_is_answering(self) || !es_is_none(self->session.blpop);
    if (self->is_paused != must_wait)
        es_connection_pause(must_wait);
    self->is_paused = must_wait;
    return es_ok();
}

/* Writes a batch. */
static es_answer connection_continue(connection *self)
{
    self->session.answer_bytes = 0;
    while (connection_is_answering(self) && self->session.answer_bytes < BATCH_BYTES) {
        connection_step(self);
        self->session.answer_bytes += OVERHEAD_BYTES;
    }
    return connection_update_pause(self);
}

/* A transaction runs to its end, also if the client is lost. */
static void connection_terminate(connection *self, es_term reason)
{
    (void)reason;
    session_end_blpop(&self->session);
    while (connection_is_answering(self))
        connection_step(self);
}

/* ---- transactions ---- */

static void transaction_begin(connection *self)
{
    if (self->mode != DIRECT) {
        es_connection_write("-ERR MULTI calls can not be nested\r\n");
        return;
    }
    self->mode = QUEUEING;
    self->requests_bytes = 0;
    es_connection_write("+OK\r\n");
}

static void transaction_add(connection *self, es_bin request, es_bin name, int64_t count)
{
    self->requests_bytes += request.size + OVERHEAD_BYTES;
    if (!command_find(&self->session, name, count, true)) {
        self->mode = ABORTED;
    } else if (self->mode == QUEUEING && self->requests_bytes > TRANSACTION_BYTES_MAX) {
        self->mode = ABORTED;
        es_connection_write("-ERR the transaction exceeds 8 MiB: split it\r\n");
    } else {
        if (self->mode == QUEUEING)
            es_queue_push(&self->requests, request);
        es_connection_write("+QUEUED\r\n");
    }
}

static void transaction_end(connection *self, bool is_exec)
{
    if (self->mode == DIRECT) {
        es_connection_write("-ERR EXEC or DISCARD without MULTI\r\n");
    } else if (is_exec && self->mode == QUEUEING) {
        es_connection_write("*", DECIMAL((int64_t)es_queue_length(&self->requests)), "\r\n");
    } else {
        es_queue_clear(&self->requests);
        es_connection_write(is_exec ? "-EXECABORT Transaction discarded because of previous errors.\r\n"
                                    : "+OK\r\n");
    }
    self->mode = DIRECT;
}

/* ---- the server ---- */

static es_answer connection_request(connection *self, es_bin request)
{
    if (request.data[0] != '*') /* an empty line */
        return es_ok();
    es_bin words = request;
    const int64_t count = resp_count(&words) - 1;
    const es_bin name = resp_word(&words);
    if (es_bin_equal_nocase(name, "QUIT")) {
        es_connection_write("+OK\r\n");
        return es_stop(es_am_normal);
    }
    if (count == 0 && es_bin_equal_nocase(name, "MULTI") && !session_is_subscriber(&self->session))
        transaction_begin(self);
    else if (count == 0 && (es_bin_equal_nocase(name, "EXEC") || es_bin_equal_nocase(name, "DISCARD")))
        transaction_end(self, es_bin_equal_nocase(name, "EXEC"));
    else if (self->mode != DIRECT)
        transaction_add(self, request, name, count);
    else
        connection_run(self, name, count, words);
    return connection_is_answering(self) ? connection_continue(self) : connection_update_pause(self);
}

static int64_t connection_frame(connection *self, es_bin input)
{
    (void)self;
    if (input.data[0] == '\r' || input.data[0] == '\n') /* redis-cli --pipe sends an empty line */
        return 1;
    int64_t size = resp_frame(input);
    if (size < 0)
        es_connection_write("-ERR Protocol error: expected an array of 1 to 16384 bulk strings\r\n");
    return size;
}

static es_answer connection_info(connection *self, es_term info)
{
    return session_info(&self->session, info) ? connection_update_pause(self) : es_unknown(info);
}

ES_SERVER(connection_server, connection, .frame = connection_frame, .packet = connection_request,
          .sent = connection_continue, .info = connection_info, .terminate = connection_terminate);

/* README.md derives the bound of the node's memory from these limits. */
ES_LISTENER(kv_listener, .server = &connection_server, .address = "127.0.0.1:6379", .setting = "listen",
            .max_packet_bytes = 1 << 20, .max_queued_bytes = 4 << 20, .memory_limit_bytes = 16 << 20,
            .send_timeout_ms = 10000, .batches_output = true, .stops_with_client = true,
            .drain_ms = 100); /* clients of Redis do not leave by themselves */
