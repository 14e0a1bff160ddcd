/* route.c - brings a call or a message to the node and the queue of its entity, and names the outcome. An attempt
 * returns ES_ENOTFOUND if the request was certainly not handled, and may be repeated. */
#include "entity/server/route.h"

#include <stdio.h>
#include "base/uninterrupted.h"
#include "cluster/conn/setup.h"
#include "cluster/service/call_gate.h"
#include "cluster/signal/send.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/call/route.h"
#include "proc/node/outside.h"
#include "proc/process/memory.h"
#include "proc/process/signalled.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"
#include "term/compare.h"
#include "term/print.h"

ES_ATOMS(not_done, unknown, moved, hello, whereis, refresh, internal, pending, drop, locate);

enum { HELLO_MS = 1000, PAUSE_MAX_MS = 32, RETURN_MAX_MS = 100, WATCH_MS = 250, SEARCH_MS = 5000 };

struct call {
    struct esi_entity_address to;
    es_term request; /* none: it asks for the entity's pid */
    int64_t timeout_ms;
    uint64_t deadline_ns;
    uint64_t search_deadline_ns; /* for finding the holder; 0: the same */
    bool is_relayed, is_internal;
};

/* ---- names ---- */

static es_err address_init(struct esi_entity_address *to, struct esi_entities *service, es_term key)
{
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    const int64_t size = esi_entity_key_encode(key, bytes);
    if (size < 0)
        return ES_EINVAL;
    const uint64_t hash = esi_entity_key_hash(es_bytes(bytes, (size_t)size));
    *to = (struct esi_entity_address){service, service->directory, key, hash,
                                      (int32_t)(hash % (uint64_t)service->shard_count)};
    if (!to->directory) {
        const uint32_t before = esi_uninterrupted_begin();
        to->directory = esi_directory_open(service);
        esi_uninterrupted_end(before);
    }
    return to->directory ? ES_OK : es_fail(ES_ENOMEM, "there is no memory for the directory of entities");
}

static es_err address_parse(struct esi_entity_address *to, es_term name)
{
    es_bin text = {0};
    es_get_bin(es_tuple_get(name, 1), &text);
    struct esi_entities *service = esi_entities_find(text);
    if (service)
        return address_init(to, service, es_tuple_get(name, 2));
    es_fail(ES_EINVAL, "this node has no service of entities \"%.*s\": start its ES_ENTITIES() first",
            (int)text.size, (const char *)text.data);
    return ES_EINVAL;
}

static es_err address_fail(const struct esi_entity_address *to, es_err error, const char *cause)
{
    char key[48];
    es_print(key, sizeof key, to->key);
    es_fail(error, "entity %s of %s: %s", key, es_atom_text(to->service->name), cause);
    return error;
}

static es_err address_fail_with(const struct esi_entity_address *to, es_err error, es_term cause)
{
    char text[ESI_DETAIL_BYTES];
    es_bin bytes;
    if (es_get_bin(cause, &bytes))
        snprintf(text, sizeof text, "%.*s", (int)bytes.size, (const char *)bytes.data);
    else
        esi_print_reason(text, sizeof text, cause);
    return address_fail(to, error, text);
}

static const char *submit_error_text(es_err error)
{
    if (error == ES_ELIMIT)
        return "its backlog is full: send less, or wait for replies";
    return error == ES_ECLOSED ? "the service does not run on this node" : es_strerror(error);
}

/* Callers share the record's cache line, so they write it seldom. */
static void service_note_use(struct esi_entities *service)
{
    if (service->use == ESI_USED || atomic_exchange(&service->use, ESI_USED) != ESI_IDLE)
        return;
    if (es_send(service->process, refresh) == ES_ENOMEM)
        service->use = ESI_IDLE;
}

es_atom esi_route_holder(struct esi_entities *service, int32_t shard)
{
    service_note_use(service);
    const es_atom holder = {service->shards[shard].holder};
    return holder.w && !esi_node_is_here(holder) ? holder : (es_atom){0};
}

/* ---- a call on this node ---- */

static int64_t call_left_ms(const struct call *call)
{
    return call->deadline_ns == ESI_NO_DEADLINE ? ES_INFINITY : esi_ms_until(call->deadline_ns);
}

/* An entity exits with {not_done, Text} if a call of its own was not done. That says nothing of the call to it. */
static es_err call_fail_with(const struct call *call, es_term reason, es_term *out)
{
    es_term text;
    if (es_match(reason, ES_TUPLE(not_done, &text)))
        *out = esi_keep_answer(es_lend(ES_TUPLE(unknown, text)));
    else
        *out = esi_keep_answer(reason);
    return address_fail_with(&call->to, ES_ECLOSED, *out);
}

/* Takes `reason`. */
static es_err call_explain(const struct call *call, uint64_t reference, es_term reason, es_term *out)
{
    es_term text;
    es_err error;
    if (es_match(reason, ES_TUPLE(moved, ES_ANY, reference))) {
        error = ES_ENOTFOUND;
    } else if (es_match(reason, ES_TUPLE(not_done, &text, reference))) {
        error = address_fail_with(&call->to, ES_EBUSY, text);
    } else if (es_match(reason, ES_TUPLE(unknown, &text, reference))) {
        error = call_fail_with(call, es_lend(ES_TUPLE(unknown, text)), out);
    } else {
        const bool is_unknown = es_match(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(unknown, ES_ANY)));
        error = call_fail_with(call, is_unknown ? es_tuple_get(reason, 1) : reason, out);
    }
    es_drop(reason);
    return error;
}

/* Reports a timeout, and sets the text of `error`. */
static es_err call_fail_late(const struct call *call, struct esi_timeout timeout, es_err error,
                             const char *cause)
{
    char text[ESI_DETAIL_BYTES];
    timeout.is_excused |= call->timeout_ms == 0; /* no callback has had any time */
    const char *remark = esi_timeout_report(esi_enter(), timeout);
    esi_leave();
    snprintf(text, sizeof text, "%s%s", cause, remark);
    return address_fail(&call->to, error, text);
}

/* A caller's wait for an entity of this node. */
struct local_wait {
    struct esi_call call;
    const struct esi_entity_address *to;
};

/* The entity may have started, or started again, since the request was queued. */
static uint64_t wait_find_server(const struct esi_call *call)
{
    const struct local_wait *wait = ESI_CONTAINER_OF((uintptr_t)call, struct local_wait, call);
    return esi_directory_try_whereis(wait->to) ?: call->server;
}

static __attribute__((noinline, cold)) es_err
call_abandon(const struct call *call, const struct esi_entity_receipt *receipt, uint32_t cycle_mark)
{
    const int64_t since_ns = (int64_t)call->deadline_ns - call->timeout_ms * ESI_NS_PER_MS;
    esi_enter();
    struct esi_timeout timeout = esi_directory_describe_timeout(&call->to, since_ns, receipt->store_total_ns);
    const bool is_withdrawn = esi_directory_withdraw(&call->to, receipt);
    esi_leave();
    timeout.cycle_mark = cycle_mark;
    if (!is_withdrawn)
        return call_fail_late(call, timeout, ES_ETIMEOUT, "no answer in time");
    return call_fail_late(call, timeout, ES_EBUSY,
                          cycle_mark
                              ? "it did not accept the request in time"
                              : "it did not accept the request in time: it is busy, or waits for its store");
}

/* `*may_leave`: the shard is not open here, and no earlier message for the key waits here. */
static es_err call_here(const struct call *call, bool *may_leave, es_term *out)
{
    struct esi_process *self = esi_enter();
    const uint64_t running = es_is_none(call->request) ? esi_directory_whereis(&call->to) : 0;
    if (running) { /* it may be suspended */
        esi_leave();
        *out = esi_from_local_pid(running);
        return ES_OK;
    }
    struct local_wait local = {{.reference = esi_reference_any(), .find_server = wait_find_server},
                               &call->to};
    struct esi_call *wait = &local.call;
    const es_ref alias = {.id = wait->reference, .pid = self->id};
    const es_literal from = ES_TUPLE(esi_process_pid(self), ES_CONS(es_am_alias, alias));
    const es_term label = call->is_internal ? esi_entity_internal_label() : es_from_atom(es_am_gen_call);
    const es_term message =
        es_is_none(call->request) ? esi_entity_wake() : es_lend(ES_TUPLE(label, from, call->request));
    const struct esi_entity_request request = {self->id, wait->reference, call->deadline_ns};
    struct esi_entity_receipt receipt = {0};
    const es_err refusal = esi_directory_submit(&call->to, request, message, true, &receipt);
    es_err error = refusal;
    if (refusal == ES_OK) {
        wait->server = receipt.server;
        self->call = wait;
        error = esi_call_await(self, wait, call->deadline_ns);
    }
    esi_leave();

    if (error == ES_OK) {
        *out = wait->answer;
        return ES_OK;
    }
    *may_leave = refusal == ES_ENOTFOUND;
    if (refusal == ES_ENOTFOUND || refusal == ES_EBUSY || refusal == ES_ECLOSED)
        return ES_ENOTFOUND;
    if (refusal == ES_EDEADLK)
        return call_explain(call, 0, es_from_atom(es_am_calling_self), out);
    if (refusal != ES_OK)
        return address_fail(&call->to, refusal == ES_ELIMIT ? ES_EBUSY : refusal, submit_error_text(refusal));
    if (error == ES_ETIMEOUT)
        return call_abandon(call, &receipt, wait->cycle_mark);
    return call_explain(call, wait->reference, wait->answer, out);
}

/* ---- the hosts of other nodes ---- */

/* With the lock held. Members come and go under new names, so a full table drops the entry that was used
 * least recently. */
static struct esi_peer_host *peer_find(struct esi_directory *directory, es_atom node)
{
    struct esi_peer_host *found = directory->peers;
    for (struct esi_peer_host *peer = found; peer < directory->peers + ESI_PEERS_MAX; peer++) {
        if (peer->node.w == node.w || peer->last_use < found->last_use)
            found = peer;
        if (peer->node.w == node.w || !peer->node.w)
            break;
    }
    if (found->node.w != node.w)
        *found = (struct esi_peer_host){.node = node};
    found->last_use = ++directory->peer_uses;
    return found;
}

static struct esi_peer_host peer_get(struct esi_directory *directory, es_atom node)
{
    const uint32_t before = esi_uninterrupted_lock(&directory->peers_lock);
    const struct esi_peer_host peer = *peer_find(directory, node);
    esi_uninterrupted_unlock(&directory->peers_lock, before);
    return peer;
}

static void peer_set(struct esi_directory *directory, es_atom node, es_pid pid, es_pid connection)
{
    const uint32_t before = esi_uninterrupted_lock(&directory->peers_lock);
    struct esi_peer_host *peer = peer_find(directory, node);
    directory->peers_version++;
    peer->pid = pid;
    peer->connection = connection;
    esi_uninterrupted_unlock(&directory->peers_lock, before);
}

void esi_route_note_stopped(struct esi_directory *directory, es_pid host)
{
    const es_atom node = esi_atom_of_index(host.node);
    const uint32_t before = esi_uninterrupted_lock(&directory->peers_lock);
    peer_find(directory, node)->stopped = host;
    esi_uninterrupted_unlock(&directory->peers_lock, before);
}

/* A request goes only to a host that has answered over the present connection. So a node that is down already
 * leaves no doubt about it. ES_NO_PID: there is none. */
static es_pid peer_reach(const struct call *call, es_atom node, es_pid connection)
{
    struct esi_peer_host peer = peer_get(call->to.directory, node);
    if (!es_pid_is_none(peer.pid) && es_pid_equal(peer.connection, connection))
        return peer.pid;
    const int64_t left_ms = call_left_ms(call);
    const int64_t wait_ms = left_ms == ES_INFINITY || left_ms > HELLO_MS ? HELLO_MS : left_ms;
    if (es_try_ask(ES_AT(call->to.service->host, node), hello, wait_ms, &peer.pid) != ES_OK)
        return ES_NO_PID;
    peer_set(call->to.directory, node, peer.pid, connection);
    return peer.pid;
}

/* ---- the route of a shard ---- */

static bool route_leads_to(const struct esi_shard_route *route, es_pid host, es_pid connection)
{
    return es_pid_equal(route->host, host) && es_pid_equal(route->connection, connection);
}

/* Returns a copy, and notes that the caller asks for the shard host if none has. Its host is ES_NO_PID if the node is
 * not reached. It takes the lock of the peers only after a change of theirs. */
static struct esi_shard_route route_find(const struct call *call, es_atom node)
{
    struct esi_directory_shard *shard = &call->to.directory->shards[call->to.shard];
    const es_pid connection = esi_connection_to(node);
    const uint64_t version = call->to.directory->peers_version;
    uint32_t before = esi_uninterrupted_lock(&shard->lock);
    struct esi_shard_route route = shard->route;
    esi_uninterrupted_unlock(&shard->lock, before);
    if (route.node.w == node.w && route.peers_version == version &&
        es_pid_equal(route.connection, connection))
        return route;

    const es_pid host = peer_reach(call, node, connection);
    if (es_pid_is_none(host))
        return (struct esi_shard_route){0};
    before = esi_uninterrupted_lock(&shard->lock);
    if (!route_leads_to(&shard->route, host, connection))
        shard->route = (struct esi_shard_route){.node = node, .host = host, .connection = connection};
    shard->route.peers_version = version;
    route = shard->route;
    shard->route.has_asked = true;
    esi_uninterrupted_unlock(&shard->lock, before);
    return route;
}

/* Without memory the calls stay with the host. */
static void route_ask_for_shard_host(const struct call *call, es_pid host)
{
    const es_pid asker = {.id = call->to.directory->hosting.host};
    if (asker.id)
        esi_send_exempt(es_lend(host), es_lend(ES_TUPLE(locate, call->to.shard, asker)));
}

void esi_route_note_located(struct esi_directory_shard *shard, es_pid host, es_pid shard_host)
{
    const uint32_t before = esi_uninterrupted_lock(&shard->lock);
    if (es_pid_equal(shard->route.host, host))
        shard->route.shard_host = shard_host;
    esi_uninterrupted_unlock(&shard->lock, before);
}

/* The host of `used` has answered a call that followed `sent_count` messages. */
static void route_note_queued(struct esi_directory_shard *shard, const struct esi_shard_route *used,
                              uint64_t sent_count)
{
    const uint32_t before = esi_uninterrupted_lock(&shard->lock);
    if (route_leads_to(&shard->route, used->host, used->connection) && shard->route.queued_count < sent_count)
        shard->route.queued_count = sent_count;
    esi_uninterrupted_unlock(&shard->lock, before);
}

/* ---- senders whose messages may still wait at a host ---- */

static void sender_ended(struct esi_process *self, struct esi_attachment *mark, es_term reason)
{
    (void)self, (void)reason;
    esi_attachment_free(mark, sizeof *mark);
}

static uint64_t sender_mark_id(const struct esi_entity_address *to, es_atom node)
{
    return (uint64_t)esi_atom_index(to->service->host) << 32 | esi_atom_index(node);
}

/* A thread outside the runtime needs no mark: it is not the sender of its calls. */
static es_err sender_mark(const struct esi_entity_address *to, es_atom node)
{
    static const struct esi_attachment_kind kind = {"entity casts", ESI_ATTACHMENT_ENTITY_CASTS,
                                                    sender_ended};
    struct esi_process *self = esi_enter();
    if (!self)
        return ES_OK;
    struct esi_attachment *mark = esi_attachment_find(self, kind.order, sender_mark_id(to, node));
    if (!mark) {
        mark = esi_attachment_new(sizeof *mark);
        if (mark)
            esi_attachment_insert(self, mark, &kind, sender_mark_id(to, node));
    }
    esi_leave();
    return mark ? ES_OK : address_fail(to, ES_ENOMEM, es_strerror(ES_ENOMEM));
}

static bool sender_is_marked(const struct esi_entity_address *to, es_atom node)
{
    const bool is_marked =
        esi_attachment_find(esi_enter(), ESI_ATTACHMENT_ENTITY_CASTS, sender_mark_id(to, node));
    esi_leave();
    return is_marked;
}

static void sender_unmark(const struct esi_entity_address *to, es_atom node)
{
    struct esi_attachment *mark =
        esi_attachment_take(esi_enter(), ESI_ATTACHMENT_ENTITY_CASTS, sender_mark_id(to, node));
    if (mark)
        esi_attachment_free(mark, sizeof *mark);
    esi_leave();
}

/* ---- a call on another node ---- */

static es_err call_read_result(const struct call *call, es_term result, es_term *out)
{
    es_term value = result;
    es_bin text;
    if (es_match(result, ES_TUPLE(es_am_ok, &value))) {
        *out = esi_keep_answer(value);
        return ES_OK;
    }
    if (es_is(result, moved))
        return ES_ENOTFOUND;
    if (es_is(result, es_am_timeout))
        return call_fail_late(call, (struct esi_timeout){0}, ES_ETIMEOUT, "no answer in time");
    if (es_match(result, ES_TUPLE(not_done, &text)))
        return es_fail(ES_EBUSY, "%.*s", (int)text.size, (const char *)text.data);
    return call_fail_with(call, es_match(result, ES_TUPLE(es_am_error, &value)) ? value : result, out);
}

struct attempt {
    const struct esi_entity_address *to;
    es_atom node;
};

/* Another holder alone is no reason to give up: after an orderly move the answer may still be on its way. */
static bool attempt_is_lost(const void *context)
{
    const struct attempt *attempt = context;
    struct esi_entities *service = attempt->to->service;
    service_note_use(service);
    const uint64_t holder = service->shards[attempt->to->shard].holder;
    if (!holder || holder == attempt->node.w)
        return false;
    for (int i = 0; i < ESI_HOLDERS_MAX; i++)
        if (service->contacts[i] == attempt->node.w)
            return false;
    return true;
}

static es_err call_fail_as_lost(const struct call *call, es_atom node, es_term *out)
{
    char text[ESI_DETAIL_BYTES];
    snprintf(text, sizeof text, "its holder %.128s has been replaced, and does not answer",
             es_atom_text(node));
    return call_fail_with(call, es_lend(ES_TUPLE(unknown, text)), out);
}

static es_err call_there(const struct call *call, es_atom node, es_term *out)
{
    struct esi_directory_shard *shard = &call->to.directory->shards[call->to.shard];
    const struct esi_shard_route route = route_find(call, node);
    const es_pid host = route.host;
    if (!es_pid_is_none(host) && !route.has_asked)
        route_ask_for_shard_host(call, host);
    const uint64_t sent_count = shard->sent_count;
    const bool follows_message = route.queued_count < sent_count || sender_is_marked(&call->to, node);
    const es_pid server = follows_message || es_pid_is_none(route.shard_host) ? host : route.shard_host;
    const int64_t left_ms = call_left_ms(call);
    if (es_pid_is_none(host) || left_ms == 0)
        return ES_ENOTFOUND;
    /* The other node gives up a tenth earlier, so that its "not done" arrives in time. */
    const int64_t return_ms = left_ms / 10 < RETURN_MAX_MS ? left_ms / 10 : RETURN_MAX_MS;
    const es_literal limit = left_ms == ES_INFINITY ? ES_T(es_am_infinity) : ES_T(left_ms - return_ms);
    const es_literal request =
        es_is_none(call->request)
            ? ES_TUPLE(whereis, call->to.key, es_nil(), limit)
            : ES_TUPLE(call->is_internal ? internal : es_am_local, call->to.key, call->request, limit);
    es_term result = es_none();
    const struct attempt attempt = {&call->to, node};
    const struct esi_call_watch watch = {attempt_is_lost, &attempt, WATCH_MS};
    es_err error = esi_remote_call_watched(server, es_lend(request), left_ms, &watch, &result);
    if (error == ES_OK && follows_message) {
        route_note_queued(shard, &route, sent_count);
        sender_unmark(&call->to, node);
    }
    if (error != ES_OK)
        peer_set(call->to.directory, node, ES_NO_PID, ES_NO_PID);
    if (error == ES_OK)
        error = call_read_result(call, result, out);
    else if (error == ES_ENOTFOUND)
        error = call_fail_as_lost(call, node, out);
    else if (error == ES_ETIMEOUT)
        call_fail_late(call, (struct esi_timeout){0}, error, "no answer in time");
    else if (error != ES_ECLOSED)
        address_fail(&call->to, error, es_strerror(error));
    else if (es_is(result, es_am_noproc) || es_pid_equal(peer_get(call->to.directory, node).stopped, host))
        error = ES_ENOTFOUND;
    else
        error = call_read_result(call, es_lend(ES_TUPLE(es_am_error, result)), out);
    es_drop(result);
    return error;
}

static es_err call_anywhere(const struct call *call, es_term *out)
{
    for (int64_t pause_ms = 1;; pause_ms = pause_ms < PAUSE_MAX_MS ? 2 * pause_ms : pause_ms) {
        bool may_leave = false;
        es_err error = call_here(call, &may_leave, out);
        const es_atom holder = may_leave ? esi_route_holder(call->to.service, call->to.shard) : (es_atom){0};
        if (holder.w && esi_call_gate_enter()) {
            error = call_there(call, holder, out);
            esi_call_gate_leave();
        }
        if (error != ES_ENOTFOUND)
            return error;
        if (call->is_relayed && call->to.directory->is_stopping)
            return address_fail(&call->to, ES_EBUSY, "this node is stopping: call another one");
        const int64_t left_ms = call_left_ms(call);
        const bool is_last = left_ms != ES_INFINITY && left_ms <= pause_ms;
        es_sleep(is_last ? left_ms : pause_ms);
        if (is_last || (call->search_deadline_ns && esi_clock_now_ns() >= call->search_deadline_ns))
            return address_fail(&call->to, ES_EBUSY,
                                "no holder of its shard was reached in time: see `engset services`");
    }
}

/* A request of sys goes to the pid: a suspended entity takes no other, and the caller's rights count. */
static es_err route_call(es_term name, es_term label, es_term request, int64_t timeout_ms, es_term *out)
{
    const bool is_plain = es_is(label, es_am_gen_call);
    struct call call = {.request = is_plain ? request : es_none(),
                        .timeout_ms = timeout_ms,
                        .deadline_ns = esi_deadline_in_ms(timeout_ms)};
    if (es_is_none(request))
        return es_fail(ES_EINVAL, "call: the request is not a term");
    es_err error = address_parse(&call.to, name);
    if (error != ES_OK)
        return error;
    if (is_plain)
        return call_anywhere(&call, out);
    es_term pid = es_none();
    error = call_anywhere(&call, &pid);
    if (error == ES_OK) {
        error = esi_try_call_as(label, pid, request, call_left_ms(&call), out);
        es_drop(pid);
    } else if (error == ES_ECLOSED) {
        *out = pid;
    }
    return error;
}

static struct esi_timeout route_describe_timeout(es_term name, int64_t waited_ms)
{
    struct esi_entity_address to;
    if (address_parse(&to, name) != ES_OK)
        return (struct esi_timeout){0};
    const int64_t since_ns = (int64_t)esi_clock_now_ns() - waited_ms * ESI_NS_PER_MS;
    esi_enter();
    const struct esi_timeout timeout = esi_directory_describe_timeout(&to, since_ns, ESI_STORE_TOTAL_UNKNOWN);
    esi_leave();
    return timeout;
}

es_err esi_route_call_internal(es_term entity, es_term request, int64_t timeout_ms, es_term *out)
{
    struct call call = {.request = request,
                        .timeout_ms = timeout_ms,
                        .deadline_ns = esi_deadline_in_ms(timeout_ms),
                        .search_deadline_ns = esi_deadline_in_ms(SEARCH_MS),
                        .is_internal = true};
    const es_err error = address_parse(
        &call.to, es_lend(ES_TUPLE(es_am_via, es_tuple_get(entity, 0), es_tuple_get(entity, 1))));
    return error == ES_OK ? call_anywhere(&call, out) : error;
}

/* Another node's router makes its own attempts. Other callers leave the search for the holder to this node. */
static bool kind_is_of_router(es_term kind)
{
    return es_is(kind, es_am_local) || es_is(kind, whereis) || es_is(kind, internal);
}

static bool kind_is_of_operator(es_term kind)
{
    return es_is(kind, pending) || es_is(kind, drop);
}

bool esi_route_is_relayed(es_term call)
{
    const es_term kind = es_tuple_size(call) == 4 ? es_tuple_get(call, 0) : es_none();
    return es_is(kind, es_am_call) || kind_is_of_router(kind) || kind_is_of_operator(kind);
}

void esi_route_relay(struct esi_entities *service, es_term from, es_term request)
{
    const es_term kind = es_tuple_get(request, 0), limit = es_tuple_get(request, 3);
    struct call call = {.request = es_is(kind, whereis) ? es_none() : es_tuple_get(request, 2),
                        .is_relayed = true,
                        .is_internal = es_is(kind, internal) || kind_is_of_operator(kind)};
    const es_term drop_request = es_lend(ES_TUPLE(drop, es_tuple_get(request, 2)));
    if (kind_is_of_operator(kind))
        call.request = es_is(kind, drop) ? drop_request : kind;
    es_term answer = es_none();
    int64_t timeout_ms = ES_INFINITY;
    bool may_leave;
    es_err error = address_init(&call.to, service, es_tuple_get(request, 1));
    if (!es_is(limit, es_am_infinity) && (!es_get_int64(limit, &timeout_ms) || timeout_ms < 0))
        error = es_fail(ES_EINVAL, "the timeout must be a number of milliseconds, or infinity");
    if (error == ES_OK) {
        call.timeout_ms = timeout_ms;
        call.deadline_ns = esi_deadline_in_ms(timeout_ms);
        error =
            kind_is_of_router(kind) ? call_here(&call, &may_leave, &answer) : call_anywhere(&call, &answer);
    }
    if (error == ES_OK || error == ES_ECLOSED)
        es_must(es_reply_to(from, ES_TUPLE(error == ES_OK ? es_am_ok : es_am_error, answer)));
    else if (error == ES_ENOTFOUND || error == ES_ETIMEOUT)
        es_must(es_reply_to(from, error == ES_ENOTFOUND ? moved : es_am_timeout));
    else
        es_must(es_reply_to(from, ES_TUPLE(not_done, es_last_detail())));
    es_drop(answer);
}

/* ---- other messages ---- */

static es_err message_send_there(const struct esi_entity_address *to, es_term message, es_atom holder)
{
    es_err error = sender_mark(to, holder);
    if (error == ES_OK)
        error = es_send(ES_AT(to->service->host, holder), ES_TUPLE(es_am_send, to->key, message));
    to->directory->shards[to->shard].sent_count++;
    return error;
}

static es_err message_send(const struct esi_entity_address *to, es_term message, es_atom holder)
{
    struct esi_entity_receipt receipt;
    struct esi_process *self = esi_enter();
    const es_err error =
        esi_directory_submit(to, (struct esi_entity_request){0}, message, holder.w != 0, &receipt);
    if (self) {
        esi_note_signal(self);
        esi_charge(self, 1);
        esi_leave();
    }
    if (error == ES_ENOTFOUND)
        return message_send_there(to, message, holder);
    return error == ES_OK ? ES_OK
                          : address_fail(to, error == ES_ELIMIT || error == ES_ECLOSED ? ES_EBUSY : error,
                                         submit_error_text(error));
}

es_err esi_route_accept(struct esi_entities *service, es_term key, es_term message)
{
    struct esi_entity_address to;
    const es_err error = address_init(&to, service, key);
    return error == ES_OK ? message_send(&to, message, (es_atom){0}) : error;
}

static es_err route_send(es_term name, es_term message)
{
    struct esi_entity_address to;
    const bool is_outside = es_pid_is_none(es_self());
    if (is_outside && !esi_outside_enter())
        return es_fail(ES_ECLOSED, "send: " ESI_NO_NODE);
    es_err error = address_parse(&to, name);
    if (error == ES_OK)
        error = message_send(&to, message, esi_route_holder(to.service, to.shard));
    if (is_outside)
        esi_outside_leave();
    return error;
}

__attribute__((constructor(150))) static void route_register(void)
{
    esi_entity_router = (struct esi_router){
        .call = route_call, .send = route_send, .describe_timeout = route_describe_timeout};
}
