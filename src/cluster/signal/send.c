/* send.c - gives the signals of the modules below to the carriers: each becomes a message (conn/writer.h). */
#include <engset/call.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include "cluster/conn/setup.h"
#include "cluster/conn/control.h"
#include "cluster/rpc/server.h"
#include "cluster/conn/connection_table.h"
#include "cluster/node/identity.h"
#include "cluster/signal/link_table.h"
#include "cluster/static_link.h"
#include "cluster/conn/writer.h"
#include "link/monitor.h"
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

enum { NS_PER_MS = 1000000, SHORT_DEPTH = 3 };

static uint64_t carry_carrier(es_atom node)
{
    return esi_node_is_here(node) ? 0 : esi_connection_to(node).id;
}

/* Must the calling thread not wait: is it none of a process, or does its process end? */
static bool may_not_wait(void)
{
    const struct esi_process *self = esi_enter();
    bool is_ending = !self || self->is_ending;
    if (self)
        esi_leave();
    return is_ending;
}

/* Is it one of the usual messages? Of these, a number may wait for a connection; of others, a sum of bytes.
 * */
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

/* Much waits for the connection. The message is on its way, so a time-out does not matter. */
static void wait_until_written(es_pid carrier, int64_t timeout_ms)
{
    es_term answer = es_none();
    (void)es_try_call(carrier, busy, timeout_ms, &answer);
    es_drop(answer);
}

/* Sends a signal with a message to a carrier. Without one the message is lost, as after a loss of the
 * connection. An answer passes, whatever waits: the process that gives it serves others, too. */
static es_err carry_message(uint64_t carrier_id, es_literal control, es_term message, int64_t timeout_ms,
                            bool is_answer)
{
    es_pid carrier = {carrier_id, 0, 0};
    if (!carrier.id)
        return ES_OK;
    int64_t weight = weight_of(message);
    bool passes = is_answer || may_not_wait();
    es_literal signal =
        weight ? ES_TUPLE(signal_, control, message, weight) : ES_TUPLE(signal_, control, message);
    if (!passes && timeout_ms == 0 && esi_route_wait(carrier_id, 0) > esi_busy_bytes())
        return ES_EBUSY;
    es_err error = passes ? esi_carrier_tell(carrier, signal) : es_send_wait(carrier, signal, timeout_ms);
    if (error == ES_OK && weight && esi_route_wait(carrier_id, weight) > esi_busy_bytes() && !passes)
        wait_until_written(carrier, timeout_ms);
    return error == ES_ECLOSED ? ES_OK : error == ES_ETIMEOUT && timeout_ms == 0 ? ES_EBUSY : error;
}

/* The node of a receiver on another node; w 0: it is none. */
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

/* An answer, or a message with priority: it passes those that wait. Older releases get it without `flags`
 * (conn/encode.c). */
static es_err carry_to_alias(uint64_t carrier, es_ref to, es_term message, int64_t timeout_ms, int flags)
{
    es_literal control = ES_TUPLE(ESI_CONTROL_ALTERNATIVE, flags | ESI_ALTERNATIVE_TO_ALIAS, es_self(), to);
    return carry_message(carrier, control, message, timeout_ms, true);
}

static es_err carry_over(uint64_t carrier, es_term to, es_term message, int64_t timeout_ms)
{
    es_pid pid;
    es_ref ref;
    const bool may_wait = timeout_ms > 0 || timeout_ms == ES_INFINITY;
    if (may_wait && es_get_pid(to, &pid) && is_short(message, SHORT_DEPTH) &&
        esi_carrier_try_send((es_pid){carrier, 0, 0}, pid, message))
        return ES_OK;
    const es_pid self = es_self();
    if (es_get_pid(to, &pid) && es_pid_is_none(self)) /* a thread that is not a process */
        return carry_message(carrier, ES_TUPLE(ESI_CONTROL_SEND, nothing, pid), message, timeout_ms, false);
    if (es_get_pid(to, &pid))
        return carry_message(carrier, ES_TUPLE(ESI_CONTROL_SEND_SENDER, self, pid), message, timeout_ms,
                             false);
    if (es_get_ref(to, &ref))
        return carry_to_alias(carrier, ref, message, timeout_ms, 0);
    return carry_message(carrier, ES_TUPLE(ESI_CONTROL_REG_SEND, self, nothing, es_tuple_get(to, 0)), message,
                         timeout_ms, false);
}

static es_err carry_send(es_term to, es_term message, int64_t timeout_ms)
{
    es_atom node = node_of(to);
    return node.w ? carry_over(carry_carrier(node), to, message, timeout_ms) : ES_EINVAL;
}

static es_err carry_send_priority(es_ref to, es_term message)
{
    uint64_t carrier = carry_carrier(esi_atom_of_index(to.node));
    return carry_to_alias(carrier, to, message, ES_INFINITY, ESI_ALTERNATIVE_PRIORITY);
}

static es_err carry_request(es_ref monitor, es_term to, es_term request)
{
    return carry_over(esi_monitor_target(monitor), to, request, ES_INFINITY);
}

static es_err carry_send_exit(es_pid to, es_term reason)
{
    es_pid carrier = {carry_carrier(esi_atom_of_index(to.node)), 0, 0};
    if (!carrier.id)
        return ES_OK;
    return esi_carrier_tell(carrier,
                            ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_PAYLOAD_EXIT2, es_self(), to), reason));
}

/* The control message of a monitor, or of its end. `object` is a pid or {Name, Node}. */
static es_err carry_monitor(es_pid carrier, int control, es_pid watcher, es_ref ref, es_term object)
{
    es_term name = es_tuple_size(object) == 2 ? es_tuple_get(object, 0) : object;
    return esi_carrier_tell(carrier, ES_TUPLE(signal_, ES_TUPLE(control, watcher, name, ref)));
}

static void carry_monitored(uint64_t carrier_id, es_ref ref, es_term object)
{
    es_pid carrier = {carrier_id, 0, 0};
    if (carry_monitor(carrier, ESI_CONTROL_MONITOR, es_self(), ref, object) != ES_OK)
        esi_route_fail(carrier_id);
}

static void carry_demonitored(struct esi_process *self, es_ref ref, es_term object)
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
static es_err carry_call(es_term label, es_term to, es_term request, int64_t timeout_ms, es_term *out)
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
    error = carry_over(esi_monitor_target(ref), to,
                       es_lend(ES_TUPLE(label, ES_TUPLE(es_self(), ES_CONS(es_am_alias, ref)), request)),
                       timeout_ms);
    if (error != ES_OK) {
        es_demonitor(ref, ES_DEMONITOR_FLUSH);
        return error;
    }
    if (timeout_ms != ES_INFINITY)
        left_ms -= (es_now_ns() - from_ns) / NS_PER_MS;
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

static void carry_refuse_call(es_ref ref, es_term reason)
{
    es_pid carrier = {carry_carrier(esi_atom_of_index(ref.node)), 0, 0};
    if (carrier.id) /* without memory the caller is told when this process ends */
        (void)!esi_carrier_tell(carrier, ES_TUPLE(refused, ref, reason));
}

void esi_carry_is_wanted(void)
{
}

__attribute__((constructor(150))) static void carry_register(void)
{
    esi_remote_hooks = (struct esi_remote_hooks){.send = carry_send,
                                                 .send_priority = carry_send_priority,
                                                 .send_request = carry_request,
                                                 .send_exit = carry_send_exit,
                                                 .call = carry_call,
                                                 .refuse_call = carry_refuse_call,
                                                 .tell_state = esi_rex_tell_state,
                                                 .carrier = carry_carrier,
                                                 .monitored = carry_monitored,
                                                 .demonitored = carry_demonitored,
                                                 .linked = esi_tie_linked};
}
