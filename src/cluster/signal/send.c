/* send.c - implements esi_remote_hooks: each signal for another node becomes a message to its connection
 * process (conn/writer.h). */
#include "cluster/signal/send.h"

#include <engset/call.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include "cluster/conn/connection_table.h"
#include "cluster/conn/control.h"
#include "cluster/conn/setup.h"
#include "cluster/conn/writer.h"
#include "cluster/node/identity.h"
#include "cluster/rpc/server.h"
#include "cluster/signal/link_table.h"
#include "cluster/static_link.h"
#include "link/monitor.h"
#include "platform/clock.h"
#include "proc/mailbox/send.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"
#include "term/compare.h"
#include "term/copy.h"
#include "term/encode.h"

ES_ATOMS(signal_, refused, busy);
ES_ATOM(nothing, "");

enum { SHORT_DEPTH = 3 };

static uint64_t remote_connection(es_atom node)
{
    return esi_node_is_here(node) ? 0 : esi_connection_to(node).id;
}

/* Returns true if the caller must not wait: it is a thread outside the runtime, or a process that is
 * ending. */
static bool must_not_wait(void)
{
    const struct esi_process *self = esi_enter();
    bool is_ending = !self || self->is_ending;
    if (self)
        esi_leave();
    return is_ending;
}

/* Returns true if `term` is small. Back-pressure limits small messages by their number, and others by their
 * bytes. */
static bool is_short(es_term term, int depth)
{
    enum { ELEMENTS = 16 };
    es_bin bin;
    if (esi_term_is_word(term) || es_is_pid(term) || es_is_ref(term) || es_is_float(term))
        return true;
    if (es_get_bin(term, &bin))
        return bin.size <= ESI_BIN_INLINE_MAX;
    size_t size = es_tuple_size(term);
    if (size == 0 || size > ELEMENTS || depth == 0)
        return false;
    for (size_t i = 0; i < size; i++)
        if (!is_short(es_tuple_get(term, i), depth - 1))
            return false;
    return true;
}

static int64_t weight_of(es_term message)
{
    uint64_t size = 0;
    if (is_short(message, SHORT_DEPTH) || esi_encode_measure(message, NULL, &size) != ES_OK)
        return 0;
    return (int64_t)size;
}

/* Waits until the connection is no longer busy. The message is already queued, so a timeout is not an
 * error. */
static void wait_until_written(es_pid conn, int64_t timeout_ms)
{
    es_term answer = es_none();
    (void)es_try_call(conn, busy, timeout_ms, &answer);
    es_drop(answer);
}

/* Sends a signal with a message to a connection process. If there is none, the message is lost, as after a
 * loss of the connection. A reply is exempt from back-pressure, since its sender serves other callers too. */
static es_err remote_message(uint64_t conn_id, es_literal control, es_term message, int64_t timeout_ms,
                             bool is_answer)
{
    es_pid conn = {conn_id, 0, 0};
    if (!conn.id)
        return ES_OK;
    int64_t weight = weight_of(message);
    bool is_exempt = is_answer || must_not_wait();
    es_literal signal =
        weight ? ES_TUPLE(signal_, control, message, weight) : ES_TUPLE(signal_, control, message);
    if (!is_exempt && timeout_ms == 0 && esi_conn_table_add_bytes(conn_id, 0) > esi_busy_bytes())
        return ES_EBUSY;
    es_err error = is_exempt ? esi_writer_notify(conn, signal) : es_send_wait(conn, signal, timeout_ms);
    if (error == ES_OK && weight && esi_conn_table_add_bytes(conn_id, weight) > esi_busy_bytes() &&
        !is_exempt)
        wait_until_written(conn, timeout_ms);
    if (error == ES_ECLOSED)
        return ES_OK;
    return error == ES_ETIMEOUT && timeout_ms == 0 ? ES_EBUSY : error;
}

/* Returns the node of a remote receiver; w 0: `to` is not a valid receiver. */
static es_atom node_of(es_term to)
{
    es_pid pid;
    es_ref ref;
    es_atom node = {0};
    if (es_get_pid(to, &pid))
        return esi_atom_of_index(pid.node);
    if (es_get_ref(to, &ref))
        return esi_atom_of_index(ref.node);
    es_get_atom(es_tuple_get(to, 1), &node);
    return node;
}

/* Sends a reply or a priority message, without back-pressure. Older releases get it without `flags`
 * (conn/encode.c). */
static es_err remote_to_alias(uint64_t conn, es_ref to, es_term message, int64_t timeout_ms, int flags)
{
    es_literal control = ES_TUPLE(ESI_CONTROL_ALTERNATIVE, flags | ESI_ALTERNATIVE_TO_ALIAS, es_self(), to);
    return remote_message(conn, control, message, timeout_ms, true);
}

static es_err remote_send_over(uint64_t conn, es_term to, es_term message, int64_t timeout_ms)
{
    es_pid pid;
    es_ref ref;
    const bool may_wait = timeout_ms > 0 || timeout_ms == ES_INFINITY;
    if (may_wait && es_get_pid(to, &pid) && is_short(message, SHORT_DEPTH) &&
        esi_writer_try_send((es_pid){conn, 0, 0}, pid, message))
        return ES_OK;
    const es_pid self = es_self();
    if (es_get_pid(to, &pid) && es_pid_is_none(self)) /* a thread outside the runtime */
        return remote_message(conn, ES_TUPLE(ESI_CONTROL_SEND, nothing, pid), message, timeout_ms, false);
    if (es_get_pid(to, &pid))
        return remote_message(conn, ES_TUPLE(ESI_CONTROL_SEND_SENDER, self, pid), message, timeout_ms, false);
    if (es_get_ref(to, &ref))
        return remote_to_alias(conn, ref, message, timeout_ms, 0);
    return remote_message(conn, ES_TUPLE(ESI_CONTROL_REG_SEND, self, nothing, es_tuple_get(to, 0)), message,
                          timeout_ms, false);
}

static es_err remote_send(es_term to, es_term message, int64_t timeout_ms)
{
    es_atom node = node_of(to);
    return node.w ? remote_send_over(remote_connection(node), to, message, timeout_ms) : ES_EINVAL;
}

es_err esi_remote_send_exempt(es_name to, es_term message)
{
    es_literal control = ES_TUPLE(ESI_CONTROL_REG_SEND, es_self(), nothing, to.name);
    return remote_message(remote_connection(to.node), control, message, 0, true);
}

static es_err remote_send_priority(es_ref to, es_term message)
{
    uint64_t conn = remote_connection(esi_atom_of_index(to.node));
    return remote_to_alias(conn, to, message, ES_INFINITY, ESI_ALTERNATIVE_PRIORITY);
}

static es_err remote_request(es_ref monitor, es_term to, es_term request)
{
    return remote_send_over(esi_monitor_target(monitor), to, request, ES_INFINITY);
}

static es_err remote_send_exit(es_pid to, es_term reason)
{
    es_pid conn = {remote_connection(esi_atom_of_index(to.node)), 0, 0};
    if (!conn.id)
        return ES_OK;
    return esi_writer_notify(conn,
                             ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_PAYLOAD_EXIT2, es_self(), to), reason));
}

/* The control message of a monitor, or of its end. `object` is a pid or {Name, Node}. */
static es_err remote_monitor(es_pid conn, int control, es_pid watcher, es_ref ref, es_term object)
{
    es_term name = es_tuple_size(object) == 2 ? es_tuple_get(object, 0) : object;
    return esi_writer_notify(conn, ES_TUPLE(signal_, ES_TUPLE(control, watcher, name, ref)));
}

static void remote_monitored(uint64_t conn_id, es_ref ref, es_term object)
{
    es_pid conn = {conn_id, 0, 0};
    if (remote_monitor(conn, ESI_CONTROL_MONITOR, es_self(), ref, object) != ES_OK)
        esi_conn_table_fail(conn_id);
}

static void remote_demonitored(struct esi_process *self, es_ref ref, es_term object)
{
    es_pid watcher = {ref.pid, 0, 0};
    es_term name = es_tuple_size(object) == 2 ? es_tuple_get(object, 0) : object;
    struct esi_message *message;
    es_literal control = ES_TUPLE(ESI_CONTROL_DEMONITOR, watcher, name, ref);
    if (esi_message_copy(es_lend(ES_TUPLE(signal_, control)), &message) == ES_OK)
        esi_send_uncounted(self->id, message);
}

/* ---- calls ---- */

/* The reference of the monitor is also the alias for the answer. */
static es_err remote_call(es_term label, es_term to, es_term request, int64_t timeout_ms, es_term *out)
{
    const es_monitor_options options = {.alias = ES_ALIAS_REPLY_DEMONITOR};
    es_pid pid;
    es_name at;
    es_term answer;
    int64_t from_ns = es_now_ns(), left_ms = timeout_ms;
    es_err error = ES_ETIMEOUT;
    es_ref ref = es_get_pid(to, &pid)                         ? esi_monitor_pid(pid, &options)
                 : es_match(to, ES_TUPLE(&at.name, &at.node)) ? esi_monitor_at(at, &options)
                                                              : (es_ref){0};
    if (!ref.id)
        return ES_EINVAL;
    error = remote_send_over(
        esi_monitor_target(ref), to,
        es_lend(ES_TUPLE(label, ES_TUPLE(es_self(), ES_CONS(es_am_alias, ref)), request)), timeout_ms);
    if (error != ES_OK) {
        es_demonitor(ref, ES_DEMONITOR_FLUSH);
        return error;
    }
    if (timeout_ms != ES_INFINITY)
        left_ms -= (es_now_ns() - from_ns) / ESI_NS_PER_MS;
    es_receive {
        es_case(ES_TUPLE(ES_CONS(es_am_alias, ref), &answer)) {
            *out = esi_keep_answer(answer);
            es_demonitor(ref, ES_DEMONITOR_FLUSH); /* an answer to the pid, not to the alias, leaves it */
        }
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &answer)) {
            error = ES_ECLOSED;
            *out = es_is(answer, es_am_noconnection) ? es_keep(ES_TUPLE(es_am_nodedown, node_of(to)))
                                                     : esi_keep_answer(answer);
        }
        es_after(left_ms > 0 || timeout_ms == ES_INFINITY ? left_ms : 0) {
            error = ES_ETIMEOUT;
            es_demonitor(ref, ES_DEMONITOR_FLUSH);
        }
    }
    return error;
}

static void remote_refuse_call(es_ref ref, es_term reason)
{
    es_pid conn = {remote_connection(esi_atom_of_index(ref.node)), 0, 0};
    if (conn.id) /* without memory the caller is notified when this process ends */
        (void)!esi_writer_notify(conn, ES_TUPLE(refused, ref, reason));
}

void esi_remote_send_is_wanted(void)
{
}

__attribute__((constructor(150))) static void remote_register(void)
{
    esi_remote_hooks = (struct esi_remote_hooks){.send = remote_send,
                                                 .send_priority = remote_send_priority,
                                                 .send_request = remote_request,
                                                 .send_exit = remote_send_exit,
                                                 .call = remote_call,
                                                 .refuse_call = remote_refuse_call,
                                                 .tell_state = esi_rpc_reply_state,
                                                 .connection = remote_connection,
                                                 .monitored = remote_monitored,
                                                 .demonitored = remote_demonitored,
                                                 .linked = esi_link_table_send};
}
