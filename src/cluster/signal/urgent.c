/* urgent.c - sends urgent messages over a connection of their own (conn/urgent_reader.h).
 *
 * One process for each peer makes that connection, writes to it, and probes it. The process ends when a probe
 * gets no answer in time, or with the main connection. The next message starts another one, whose socket has
 * no back-off. Messages take the main connection while no urgent one is up: so they also reach a node that
 * accepts no connections. */
#include "cluster/signal/urgent.h"

#include <endian.h>
#include <engset/external.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include "cluster/conn/connection_table.h"
#include "cluster/conn/setup.h"
#include "cluster/conn/tick.h"
#include "cluster/node/failure_history.h"
#include "cluster/signal/send.h"
#include "port/stream.h"

enum {
    PATIENCE_MIN_MS = 400, /* TCP repeats a segment after 200 ms at the earliest */
    PROBES = 4,            /* in one patience, and in one tick time */
    PROBE_MAX_MS = 1000,
    CLOSE_MS = 200, /* the wait for the peer to read the last messages */
};

struct sender {
    int fd;
    es_atom node;
    es_pid conn;         /* the process of the main connection */
    int64_t patience_ms; /* the least of all messages */
    int64_t used_ns;     /* of the last message */
    int64_t up_ns, probe_ns, check_ns;
    int64_t waited_ms; /* for the answer; a pause of this node does not count */
    uint64_t answer;
    size_t answer_size;
    /* What this node had written to the main connection at `up_ns`; 0: that connection has made progress. */
    uint64_t main_written_bytes;
    uint64_t main_read_bytes; /* by the first answer */
    bool has_first_answer;
};

static int64_t min_of(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t sender_period_ms(const struct sender *s)
{
    return min_of(min_of(s->patience_ms, esi_tick_ms()) / PROBES + 1, PROBE_MAX_MS);
}

static bool sender_write(const struct sender *s, es_bin frame)
{
    uint32_t length = htobe32((uint32_t)frame.size);
    const struct iovec pieces[] = {{&length, sizeof length}, {(void *)(uintptr_t)frame.data, frame.size}};
    const int64_t deadline_ns = es_now_ns() + s->patience_ms * ESI_NS_PER_MS;
    size_t done = 0;
    return esi_stream_write_pieces(s->fd, pieces, frame.size ? 2 : 1, &done, deadline_ns) == ES_OK;
}

static bool sender_write_message(struct sender *s, es_atom name, es_term message)
{
    es_bin frame = {0};
    const es_term binary = es_term_to_binary(ES_TUPLE(name, message), 0);
    es_get_bin(binary, &frame);
    const bool is_up = sender_write(s, frame);
    es_drop(binary);
    s->used_ns = es_now_ns();
    return is_up;
}

/* ---- probes ---- */

static bool sender_probe(struct sender *s)
{
    s->probe_ns = es_now_ns();
    s->waited_ms = 0;
    s->answer_size = 0;
    return sender_write(s, (es_bin){0});
}

/* A new urgent connection shows that the network works. If the main one still stands, the kernel has no limit
 * for its back-off (conn/tick.h), and calls could wait for as long again as the outage has lasted. */
static void sender_check_main(struct sender *s, uint64_t read_bytes)
{
    static const char reason[] = "it makes no progress, although the network works again";
    if (!s->has_first_answer)
        s->main_read_bytes = read_bytes;
    s->has_first_answer = true;
    if (read_bytes >= s->main_written_bytes || read_bytes != s->main_read_bytes) {
        s->main_written_bytes = 0;
    } else if (s->probe_ns - s->up_ns >= (esi_tick_back_off_max_ms() + PROBE_MAX_MS) * ESI_NS_PER_MS) {
        es_log(ES_LOG_WARNING, "the connection to %s is closed: %s", es_atom_text(s->node), reason);
        esi_failure_history_add(es_atom_text(s->node), reason);
        es_send_exit(s->conn, es_am_kill); /* it may be blocked in a write */
    }
}

/* Reads the answer to the last probe, and sends the next. False: the connection is closed, or stale. */
static bool sender_check(struct sender *s)
{
    s->check_ns = es_now_ns();
    s->waited_ms += sender_period_ms(s);
    while (s->answer_size < sizeof s->answer) {
        uint8_t *rest = (uint8_t *)&s->answer + s->answer_size;
        const int64_t got = es_read(s->fd, rest, sizeof s->answer - s->answer_size, s->check_ns);
        if (got <= 0)
            return got == ES_ETIMEOUT && s->waited_ms + sender_period_ms(s) < s->patience_ms;
        s->answer_size += (size_t)got;
    }
    sender_check_main(s, be64toh(s->answer));
    return sender_probe(s);
}

/* ---- the process ---- */

static int64_t sender_check_left_ms(const struct sender *s)
{
    const int64_t left_ms = sender_period_ms(s) - (es_now_ns() - s->check_ns) / ESI_NS_PER_MS;
    return left_ms > 0 ? left_ms : 0;
}

static bool sender_is_idle(const struct sender *s)
{
    return (es_now_ns() - s->used_ns) / ESI_NS_PER_MS > esi_tick_ms() + s->patience_ms;
}

/* Returns whether the connection still works. */
static bool sender_run(struct sender *s)
{
    bool is_up = sender_probe(s);
    while (is_up && !sender_is_idle(s)) {
        int64_t patience_ms;
        es_atom name;
        es_term message;
        es_receive {
            es_case(ES_TUPLE(&patience_ms, &name, &message)) {
                s->patience_ms = min_of(s->patience_ms, patience_ms);
                is_up = sender_write_message(s, name, message);
            }
            es_case(ES_ANY) /* the main connection has ended, or the node stops */
                return true;
            es_after(sender_check_left_ms(s)) {
            }
        }
        if (is_up && sender_check_left_ms(s) == 0)
            is_up = sender_check(s);
    }
    return is_up;
}

/* A close with an unread answer would reset the connection, and the peer could lose the last messages. */
static void sender_close(struct sender *s)
{
    const int64_t deadline_ns = es_now_ns() + CLOSE_MS * ESI_NS_PER_MS;
    bool is_open = es_shutdown(s->fd, SHUT_WR) == ES_OK;
    while (is_open && es_now_ns() < deadline_ns)
        is_open = es_read(s->fd, &s->answer, sizeof s->answer, deadline_ns) > 0;
}

static void urgent_sender_main(es_term argument)
{
    struct sender s = {0};
    const int64_t start_ns = es_now_ns();
    if (!es_match(argument, ES_TUPLE(&s.node, &s.conn, &s.patience_ms)))
        es_exit(es_am_badarg);
    if (!esi_conn_table_set_urgent(s.conn, es_self(), false))
        return;
    s.fd = esi_connection_open_urgent(s.node, s.patience_ms);
    if (s.fd < 0) { /* one attempt in each patience */
        es_sleep(s.patience_ms - min_of((es_now_ns() - start_ns) / ESI_NS_PER_MS, s.patience_ms));
        return;
    }
    es_trap_exit(true); /* when the node stops, the messages that wait go first */
    es_monitor(s.conn);
    s.up_ns = s.check_ns = s.used_ns = es_now_ns();
    s.main_written_bytes = (uint64_t)esi_conn_table_urgent(s.node).out_bytes;
    esi_conn_table_set_urgent(s.conn, es_self(), true);
    const bool is_up = sender_run(&s);
    esi_conn_table_set_urgent(s.conn, es_self(), false);
    if (is_up)
        sender_close(&s);
}

/* No error is handled here: the message may be lost, and the next one starts a missing sender. */
void esi_remote_send_urgent(es_atom node, es_atom name, es_term message, int64_t patience_ms)
{
    const struct esi_conn_urgent urgent = esi_conn_table_urgent(node);
    if (patience_ms < PATIENCE_MIN_MS)
        patience_ms = PATIENCE_MIN_MS;
    if (urgent.is_up) {
        es_send(urgent.sender, ES_TUPLE(patience_ms, name, message));
        return;
    }
    esi_remote_send_exempt(ES_AT(name, node), message);
    if ((urgent.flags & ESI_NODE_TAKES_URGENT) && es_pid_is_none(urgent.sender))
        es_spawn(urgent_sender_main, ES_TUPLE(node, urgent.conn, patience_ms));
}
