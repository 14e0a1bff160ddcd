/* host.c - starts the shard hosts of one service on this node, and answers other nodes.
 *
 * It passes the commands for a shard on to its shard host. It queues the messages of other nodes, and relays those of
 * their calls that do not go to a shard host (route.h). It waits for no entity and no store. */
#include "entity/server/host.h"

#include <engset/link.h>
#include <engset/request.h>
#include "behaviour/retry.h"
#include "cluster/conn/connection_table.h"
#include "cluster/signal/send.h"
#include "entity/server/hosting.h"
#include "entity/server/listing.h"
#include "entity/server/migration.h"
#include "entity/server/relays.h"
#include "entity/server/route.h"
#include "entity/server/shard_host.h"
#include "entity/store/writer.h"
#include "platform/clock.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"
#include "term/compare.h"

ES_ATOMS(not_done, moved, hello, leave, reload, format, locate, located, mark);

enum { STOP_STEP_MS = 1000 };

struct host {
    struct esi_entities *service;
    struct esi_directory *directory;
    es_pid parent;
    struct esi_relays relays;
    struct esi_map callers; /* the nodes that have sent `hello`: nodes of es_alloc() by name */
    uint64_t stop_deadline_ns;
    es_term leaver;       /* waits for the answer to `leave`; none: no process does */
    es_requests *notices; /* {stopped, Pid} for it; NULL: they are not yet sent */
    bool has_tick, is_member;
    es_pid shards[]; /* their shard hosts */
};

/* ---- shards ---- */

/* Two ticks are time for all shard hosts to find that they must kill. */
static void host_need_tick(struct host *h)
{
    if (!h->has_tick)
        es_send_after(INT64_C(2) * ESI_HOST_TICK_MS, es_self(), es_am_tick);
    h->has_tick = true;
}

static void host_tick(struct host *h)
{
    h->has_tick = false;
    if (h->directory->hosting.killing_count > 0)
        host_need_tick(h);
    else
        esi_hosting_log_kills(h->service);
}

/* Returns the shard of {Tag, Shard, ...}, or -1. */
static int32_t host_shard_of(const struct host *h, es_term message)
{
    int32_t index;
    if (es_tuple_size(message) < 2 || !es_match(es_tuple_get(message, 1), &index))
        return -1;
    return index >= 0 && index < h->service->shard_count ? index : -1;
}

static void host_on_shard_message(struct host *h, int32_t index, es_term message)
{
    const es_term tag = es_tuple_get(message, 0);
    es_pid host, shard_host;
    if (es_is(tag, es_am_open) || es_is(tag, es_am_close) || es_is(tag, reload))
        ESI_RETRY(es_send(h->shards[index], message));
    else if (es_match(message, ES_TUPLE(locate, index, &host)))
        esi_send_exempt(es_lend(host), es_lend(ES_TUPLE(located, index, es_self(), h->shards[index])));
    else if (es_match(message, ES_TUPLE(located, index, &host, &shard_host)))
        esi_route_note_located(&h->directory->shards[index], host, shard_host);
}

static void host_send_to_shards(const struct host *h, es_literal message)
{
    for (int32_t i = 0; i < h->service->shard_count; i++)
        ESI_RETRY(es_send(h->shards[i], message));
}

static void host_stop_shards(const struct host *h)
{
    host_send_to_shards(h, ES_TUPLE(es_am_stop, es_self()));
    for (int32_t i = 0; i < h->service->shard_count; i++) {
        const es_ref monitor = es_monitor(h->shards[i]);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
            }
    }
}

/* ---- other nodes ---- */

/* The calls of a node have ended with its connection, and it sends `hello` again over the next. So a member
 * that has left is neither kept nor dialed. */
static void host_forget_lost_callers(struct host *h)
{
    for (struct esi_map_node *node = esi_map_first(&h->callers), *next; node; node = next) {
        next = esi_map_next_after(&h->callers, node->key);
        if (esi_conn_table_is_up((es_atom){node->key.a}))
            continue;
        esi_map_remove(&h->callers, node);
        es_free(node);
    }
}

static void host_add_caller(struct host *h, es_atom node)
{
    const struct esi_key key = {node.w, 0};
    if (esi_map_find(&h->callers, key))
        return;
    host_forget_lost_callers(h);
    esi_map_insert(&h->callers, es_alloc(sizeof(struct esi_map_node)), key);
}

static void host_answer_leaver(struct host *h)
{
    if (es_is_none(h->leaver))
        return;
    ESI_RETRY(es_reply_to(h->leaver, ES_TUPLE(es_am_ok, es_am_ok)));
    es_drop(h->leaver);
    es_requests_free(h->notices);
    h->leaver = es_none();
    h->notices = NULL;
}

static void host_forward_to_writer(const struct host *h, es_term from, es_term request)
{
    const es_pid writer = esi_writer_of(h->service, 0);
    if (es_pid_is_none(writer) || es_send(writer, ES_TUPLE(es_am_gen_call, from, request)) != ES_OK)
        es_reply_to(from, ES_TUPLE(not_done, "no node with a connection to it is known"));
}

static void host_on_call(struct host *h, es_term from, es_term request)
{
    es_pid caller, pid;
    if (!es_match(from, ES_TUPLE(&caller, ES_ANY)))
        return;
    if (esi_route_is_relayed(request) || esi_listing_is_call(request)) {
        esi_relays_start(&h->relays, from, request);
    } else if (es_is(es_tuple_get(request, 0), mark)) {
        host_forward_to_writer(h, from, request);
    } else if (es_is(request, format)) {
        es_reply_to(from, esi_writers_can_migrate(h->service) ? ESI_ENTITIES_FORMAT : 1);
    } else if (es_is(request, leave) && !caller.node) {
        host_answer_leaver(h);
        h->leaver = es_keep(from);
        h->directory->hosting.leaving_creation = esi_node_creation();
    } else if (es_is(request, hello) && esi_relays_node_is_leaving(h->directory)) {
        es_reply_to(from, moved);
    } else if (es_is(request, hello) && caller.node) {
        host_add_caller(h, esi_atom_of_index(caller.node));
        es_reply_to(from, es_self());
    } else if (es_match(request, ES_TUPLE(es_am_stopped, &pid)) && pid.node) {
        esi_route_note_stopped(h->directory, pid);
        es_reply_to(from, es_am_ok);
    } else {
        es_reply_to(from, ES_TUPLE(not_done, "the request must be {call, Key, Request, Timeout}"));
    }
}

static void host_on_message(struct host *h, es_term key, es_term message)
{
    char text[ESI_KEY_TEXT_BYTES];
    const es_err error = esi_route_accept(h->service, key, message);
    if (error == ES_OK)
        return;
    es_print(text, sizeof text, key);
    esi_hosting_log(h->service, text, error == ES_EBUSY ? "its backlog is full" : es_strerror(error), 1);
}

/* Reads the count first. A relay is marked as lost before it stops counting, so after a 0 no loss is
 * missed. */
static bool host_has_answered_all(const struct host *h)
{
    return h->directory->hosting.relay_count == 0 && !h->directory->hosting.has_lost_relay;
}

/* Each answer is ahead of this request on its connection. So the callers that still wait may repeat their calls,
 * however they learn of the end. */
static es_requests *host_notify_callers(struct host *h)
{
    es_requests *requests = es_requests_new();
    host_forget_lost_callers(h);
    ESI_MAP_EACH(node, &h->callers)
    {
        const es_name peer = ES_AT(h->service->host, (es_atom){node->key.a});
        const es_term notice = es_lend(ES_TUPLE(es_am_stopped, es_self()));
        es_requests_add(requests, esi_remote_request_exempt(peer, notice), 0);
    }
    return requests;
}

/* As host_announce_stop(), but the host goes on with its other work. `message` is the one just handled. */
static void host_continue_leave(struct host *h, es_term message)
{
    es_response response;
    if (!esi_relays_node_is_leaving(h->directory) || h->directory->hosting.has_lost_relay) {
        host_answer_leaver(h);
        return;
    }
    if (h->notices && es_requests_check(h->notices, message, true, &response) != ES_ENOTFOUND)
        es_drop(response.answer);
    if (!h->notices && host_has_answered_all(h))
        h->notices = host_notify_callers(h);
    if (h->notices && es_requests_size(h->notices) == 0)
        host_answer_leaver(h);
}

static void host_announce_stop(struct host *h)
{
    const uint64_t deadline_ns = esi_deadline_in_ms(STOP_STEP_MS);
    es_requests *requests = host_notify_callers(h);
    while (es_requests_size(requests) > 0 && esi_clock_now_ns() < deadline_ns) {
        es_term from, message;
        es_response response;
        es_receive {
            es_case_call(from, hello) {
            }
            es_case_call(from, &message)
                host_on_call(h, from, message);
            es_case(&message)
                es_requests_check(requests, message, true, &response);
            es_after(esi_ms_until(deadline_ns)) {
            }
        }
    }
}

/* ---- the process ---- */

static void host_on_exit(struct host *h, es_pid pid, es_term reason)
{
    if (es_pid_equal(pid, h->parent))
        es_exit(es_am_shutdown);
    const bool is_relay = esi_relays_on_exit(&h->relays, pid, reason);
    if (is_relay)
        return;
    for (int32_t i = 0; i < h->service->shard_count; i++) {
        if (es_pid_equal(pid, h->shards[i]))
            es_exit(reason);
    }
}

static void host_check(const struct host *h) /* after each event */
{
    esi_check(h->is_member);
    esi_check(!h->notices || !es_is_none(h->leaver));
}

static void host_handle(struct host *h, es_term message)
{
    const int32_t index = host_shard_of(h, message);
    es_pid pid;
    es_term a, b;
    if (es_match(message, ES_TUPLE(es_am_gen_call, &a, &b))) {
        host_on_call(h, a, b);
    } else if (es_match(message, ES_TUPLE(es_am_send, &a, &b))) {
        host_on_message(h, a, b);
    } else if (es_match(message, ES_TUPLE(es_am_EXIT, &pid, &a))) {
        host_on_exit(h, pid, a);
    } else if (index >= 0) {
        host_on_shard_message(h, index, message);
    } else if (es_is(message, es_am_killed)) {
        host_need_tick(h);
    } else if (es_is(message, es_am_tick)) {
        host_tick(h);
    } else if (es_match(message, ES_TUPLE(es_am_stop, h->parent))) {
        h->stop_deadline_ns = esi_deadline_in_ms(STOP_STEP_MS);
        h->directory->is_stopping = true;
        es_send_after(STOP_STEP_MS, es_self(), es_am_tick);
    }
    if (!es_is_none(h->leaver))
        host_continue_leave(h, message);
    host_check(h);
}

/* The destructor. */
static void host_clear(void *host)
{
    const struct host *h = host;
    if (h->is_member)
        esi_hosting_leave(h->service);
}

static struct host *host_new(struct esi_entities *service)
{
    struct host *h = es_alloc(sizeof *h + (size_t)service->shard_count * sizeof *h->shards);
    h->service = h->relays.service = service;
    h->leaver = es_none();
    h->parent.id = esi_enter()->parent;
    h->directory = esi_directory_open(service);
    esi_leave();
    if (!h->directory)
        es_exit(es_am_system_limit);
    es_must(esi_own_private(h, host_clear));
    esi_hosting_begin(h->directory, &h->is_member);
    for (int32_t i = 0; i < service->shard_count; i++) {
        if (esi_shard_host_start(service, i, h->parent, &h->shards[i]) != ES_OK)
            es_exit(es_am_system_limit);
    }
    return h;
}

/* Handles messages until it stops. Returns whether each relay has answered by then. It reads the count only once for
 * that: after a 0 a shard host may count up for a moment, but starts no relay (I1 of relays.h). */
static bool host_serve(struct host *h)
{
    for (;;) {
        if (h->stop_deadline_ns && h->directory->hosting.relay_count == 0)
            return !h->directory->hosting.has_lost_relay;
        if (h->stop_deadline_ns && esi_clock_now_ns() >= h->stop_deadline_ns)
            return false;
        es_term message;
        es_receive
            es_case(&message)
                host_handle(h, message);
    }
}

/* The shard hosts end last: a node that has called one must have the notice when it learns of that end. */
static void entity_host_main(es_term start)
{
    uint64_t address = 0;
    const bool is_valid = es_match(start, &address);
    esi_assert(is_valid);
    es_trap_exit(true);
    struct host *h = host_new((struct esi_entities *)(uintptr_t)address);
    es_init_ack(es_self());
    const bool has_answered_all = host_serve(h);
    host_send_to_shards(h, ES_T(es_am_tick));
    if (has_answered_all)
        host_announce_stop(h);
    host_stop_shards(h);
    es_exit(es_am_shutdown);
}

static void host_await_end(es_pid host, int64_t patience_ms)
{
    const es_ref monitor = es_monitor(host);
    for (;; patience_ms = ES_INFINITY) {
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                return;
            es_after(patience_ms)
                ESI_RETRY(es_send_exit(host, es_am_kill));
        }
    }
}

es_err esi_host_start(struct esi_entities *service, es_pid *out)
{
    es_term answer = es_none();
    const bool did_mark = esi_start_marks(true);
    const es_err error = es_start_function(ES_WITH(.link = true, .name = es_atom_text(service->host)),
                                           entity_host_main, (uint64_t)(uintptr_t)service, &answer);
    esi_start_marks(did_mark);
    if (error == ES_OK)
        es_get_pid(answer, out);
    es_drop(answer);
    return error;
}

void esi_host_stop(es_pid host)
{
    ESI_RETRY(es_send(host, ES_TUPLE(es_am_stop, es_self())));
    ESI_RETRY(es_unlink(host));
    host_await_end(host, 3 * (int64_t)STOP_STEP_MS);
}
