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
#include "behaviour/retry.h"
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
#include "proc/process/end_state.h"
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
    bool is_ending = !self || esi_process_is_ending(self);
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
    const es_err error = is_exempt ? esi_writer_queue(conn, signal, weight)
                                   : esi_writer_queue_wait(conn, signal, weight, timeout_ms);
    if (error == ES_OK && weight && !is_exempt && esi_conn_table_add_bytes(conn_id, 0) > esi_busy_bytes())
        wait_until_written(conn, timeout_ms);
    if (error == ES_ECLOSED)
        return ES_OK;
    return error == ES_ETIMEOUT && timeout_ms == 0 ? ES_EBUSY : error;
}

/* Returns the node of a remote receiver, or an atom whose word is 0 if `to` is not a valid receiver. */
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

/* Sends a reply or a priority message, without back-pressure. A node without that form gets it without `flags`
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

es_err esi_send_exempt(es_term to, es_term message)
{
    es_pid pid = ES_NO_PID;
    const es_pid self = es_self();
    es_get_pid(to, &pid);
    if (!pid.node || es_pid_is_none(self)) /* neither waits */
        return es_send(pid, message);
    return remote_message(remote_connection(node_of(to)), ES_TUPLE(ESI_CONTROL_SEND_SENDER, self, pid),
                          message, 0, true);
}

es_request esi_remote_request_exempt(es_name to, es_term request)
{
    const es_ref ref = esi_monitor_at(to, &(es_monitor_options){.alias = ES_ALIAS_REPLY_DEMONITOR});
    const es_literal control = ES_TUPLE(ESI_CONTROL_REG_SEND, es_self(), nothing, to.name);
    const es_literal message =
        ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), ES_CONS(es_am_alias, ref)), request);
    ESI_RETRY(remote_message(esi_monitor_target(ref), control, es_lend(message), 0, true));
    return (es_request){ref};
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

/* Returns how long the next wait of a call may take. `watch` may be NULL. */
static int64_t call_wait_ms(uint64_t deadline_ns, const struct esi_call_watch *watch)
{
    if (deadline_ns == ESI_NO_DEADLINE)
        return watch ? watch->period_ms : ES_INFINITY;
    const int64_t left_ms = esi_ms_until(deadline_ns);
    return watch && watch->period_ms < left_ms ? watch->period_ms : left_ms;
}

/* A wait has ended without a result. Returns whether the call goes on; otherwise `*error` is its result. */
static bool call_goes_on(uint64_t deadline_ns, const struct esi_call_watch *watch, es_err *error)
{
    if (*error != ES_ETIMEOUT || !watch || esi_clock_now_ns() >= deadline_ns)
        return false;
    if (!watch->is_lost(watch->context))
        return true;
    *error = ES_ENOTFOUND;
    return false;
}

static es_err call_receive(es_ref ref, es_term to, int64_t timeout_ms, es_term *out)
{
    es_term answer;
    es_err error = ES_OK;
    es_receive {
        es_case(ES_TUPLE(ES_CONS(es_am_alias, ref), &answer))
            *out = esi_keep_answer(answer);
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &answer)) {
            error = ES_ECLOSED;
            *out = es_is(answer, es_am_noconnection) ? es_keep(ES_TUPLE(es_am_nodedown, node_of(to)))
                                                     : esi_keep_answer(answer);
        }
        es_after(timeout_ms)
            error = ES_ETIMEOUT;
    }
    return error;
}

/* The reference of the monitor is also the alias for the answer. A send that times out has queued nothing. */
static es_err remote_call_with(es_term label, es_term to, es_term request, int64_t timeout_ms,
                               const struct esi_call_watch *watch, es_term *out)
{
    const es_monitor_options options = {.alias = ES_ALIAS_REPLY_DEMONITOR};
    const uint64_t deadline_ns = esi_deadline_in_ms(timeout_ms);
    es_pid pid;
    es_name at;
    es_err error;
    es_ref ref = es_get_pid(to, &pid)                         ? esi_monitor_pid(pid, &options)
                 : es_match(to, ES_TUPLE(&at.name, &at.node)) ? esi_monitor_at(at, &options)
                                                              : (es_ref){0};
    if (!ref.id)
        return ES_EINVAL;
    const es_literal message = ES_TUPLE(label, ES_TUPLE(es_self(), ES_CONS(es_am_alias, ref)), request);
    do {
        const int64_t wait_ms = watch ? call_wait_ms(deadline_ns, watch) : timeout_ms;
        error = remote_send_over(esi_monitor_target(ref), to, es_lend(message), wait_ms);
    } while (call_goes_on(deadline_ns, watch, &error));
    if (error == ES_OK) {
        do
            error = call_receive(ref, to, call_wait_ms(deadline_ns, watch), out);
        while (call_goes_on(deadline_ns, watch, &error));
    }
    if (error != ES_ECLOSED) /* an answer to the pid, not to the alias, leaves the monitor too */
        es_demonitor(ref, ES_DEMONITOR_FLUSH);
    return error;
}

static es_err remote_call(es_term label, es_term to, es_term request, int64_t timeout_ms, es_term *out)
{
    return remote_call_with(label, to, request, timeout_ms, NULL, out);
}

es_err esi_remote_call_watched(es_pid to, es_term request, int64_t timeout_ms,
                               const struct esi_call_watch *watch, es_term *out)
{
    return remote_call_with(es_from_atom(es_am_gen_call), es_lend(to), request, timeout_ms, watch, out);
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
                                                 .send_exempt = esi_send_exempt,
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
