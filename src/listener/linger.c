/* linger.c - the process that delivers the last output of a server that has stopped: see connection.h.
 *
 * Input for a closed socket makes the system reset the connection, and drop the output that it still has. So the
 * socket stays open, and its input is dropped, until the client has acknowledged all. A client that has gone on
 * sending may not have read its answer then, so the process waits for it to close. */
#include <engset/receive.h>
#include <poll.h>
#include <sys/param.h>
#include "listener/connection.h"
#include "port/stream.h"

enum { DROPPED_BYTES = 4096, PAUSE_MAX_MS = 256 };

struct lingering {
    int fd;
    es_bin output;
    struct esi_progress progress;
    struct esi_budget *budget;
    int64_t end_ns;
    int64_t stall_ms;  /* 0: `end_ns` is final */
    bool is_shut_down; /* the socket has all output, and its end */
    bool has_input;    /* the client has sent more, or is expected to */
    bool is_at_end;    /* the client sends no more */
};

/* Writes what the socket takes now. False: the connection is lost. */
static bool linger_write(struct lingering *l)
{
    const struct iovec piece = {(void *)(uintptr_t)l->output.data, l->output.size};
    size_t done = (size_t)l->progress.written_bytes;
    if (l->is_shut_down)
        return true;
    const es_err error = piece.iov_len ? esi_stream_write_pieces(l->fd, &piece, 1, &done, 0) : ES_OK;
    l->progress.written_bytes = (int64_t)done;
    if (error != ES_OK)
        return error == ES_ETIMEOUT;
    esi_assert(done == l->output.size);
    l->is_shut_down = true;
    return es_shutdown(l->fd, SHUT_WR) == ES_OK;
}

/* Drops input that is there now. False: the connection is lost. */
static bool linger_read(struct lingering *l)
{
    char dropped[DROPPED_BYTES];
    const int64_t count = es_read(l->fd, dropped, sizeof dropped, 0);
    l->has_input |= count > 0;
    l->is_at_end = count == 0;
    return count >= 0 || count == ES_ETIMEOUT;
}

/* The whole output counts, since it is one block. False: it is evicted. */
static bool linger_apply_budget(const struct lingering *l)
{
    if (esi_budget_set(l->budget, l->output.size))
        return true;
    esi_budget_warn(l->budget, l->output.size, esi_client_address(l->fd, NULL));
    return false;
}

/* False: the socket is to be closed. */
static bool linger_step(struct lingering *l, int64_t send_timeout_ms)
{
    if (!linger_apply_budget(l))
        return false;
    const bool is_connected = linger_write(l) && linger_read(l);
    if (!is_connected || (l->is_shut_down && l->is_at_end))
        return false;
    if (l->is_shut_down && esi_progress_undelivered(l->fd) == 0)
        return l->has_input;
    const int64_t stalled_ms = esi_progress_stalled_ms(&l->progress, l->fd);
    if (stalled_ms == 0)
        esi_budget_note_progress(l->budget);
    if (send_timeout_ms == ES_INFINITY || stalled_ms < send_timeout_ms)
        return true;
    esi_progress_abort(l->fd);
    return false;
}

static int64_t linger_deadline(int64_t time_ms)
{
    const int64_t deadline_ns = es_deadline_in_ms(time_ms);
    return deadline_ns == ES_INFINITY ? INT64_MAX : deadline_ns;
}

/* Postpones the end while the client makes progress. */
static void linger_extend(struct lingering *l, int64_t linger_ms)
{
    bool is_final = l->is_shut_down && esi_progress_undelivered(l->fd) == 0;
    es_receive {
        es_case(socket_drain)
            is_final = true;
        es_after(0) {
        }
    }
    const int64_t left_ms = l->stall_ms - esi_progress_stalled_ms(&l->progress, l->fd);
    l->end_ns = linger_deadline(is_final ? linger_ms : MAX(left_ms, 0));
    if (is_final)
        l->stall_ms = 0;
}

static void linger_run(struct lingering *l, const struct esi_linger_options *options)
{
    for (int64_t pause_ms = 1; linger_step(l, options->send_timeout_ms);
         pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS)) {
        if (l->stall_ms)
            linger_extend(l, options->linger_ms);
        if (es_now_ns() >= l->end_ns)
            return;
        const int events = (l->is_at_end ? 0 : POLLIN) | (l->is_shut_down ? 0 : POLLOUT);
        const int64_t check_ns = es_deadline_in_ms(pause_ms); /* no event announces an acknowledgement */
        esi_assert(events != 0);
        const int64_t ready = es_wait_fd(l->fd, events, MIN(check_ns, l->end_ns));
        if (ready < 0 && ready != ES_ETIMEOUT)
            return;
    }
}

void esi_linger_main(es_term start)
{
    struct lingering l = {0};
    struct esi_linger_options options;
    es_bin bytes;
    esi_connection_await_socket();
    if (!es_match(start, ES_TUPLE(&bytes, ES_TUPLE(&l.output, &l.has_input))))
        es_exit(es_am_badarg);
    esi_assert(bytes.size == sizeof options);
    memcpy(&options, bytes.data, sizeof options);
    l.fd = options.fd;
    l.stall_ms = options.stall_ms;
    l.end_ns = linger_deadline(options.linger_ms);
    l.budget = esi_budget_open(options.max_total_queued_bytes);
    linger_run(&l, &options);
    if (options.stall_ms && !l.is_shut_down) /* a plain close would make the output look complete */
        esi_progress_abort(l.fd);
}
