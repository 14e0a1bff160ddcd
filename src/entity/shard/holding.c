/* holding.c - follows the leases of this node, tells the host, and publishes the holder of each shard.
 *
 * The processes of one service send each other {shards, 1, Node, {Nodes, LeaseMs, Shards}, Body}, where 1 is the
 * version of the protocol. Each message may be lost. Body is
 *   {status, Packet}         between voters: see leases.h
 *   poll                     from a client
 *   {held, IsVoting, Bits}   the answer: a bit for each shard that the sender serves
 *   {refused, IsActive}      the answer to a node with other settings: does the sender hold shards, or would it? */
#include "entity/shard/holding.h"

#include <engset/cluster.h>
#include <engset/logger.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "behaviour/retry.h"
#include "cluster/conn/connection_table.h"
#include "cluster/service/common.h"
#include "cluster/signal/urgent.h"
#include "platform/clock.h"

ES_ATOMS(shards, status, held, refused, closed, refresh);
ES_ATOM(open_, "open");
ES_ATOM(close_, "close");
ES_ATOM(poll_, "poll");

/* A failover takes two leases, so shards that have no holder after CUT_LEASES wait for something else. */
enum { PROTOCOL = ESI_HOLDING_PROTOCOL, REPEAT_LEASES = 12, IDLE_LEASES = 2, CUT_LEASES = 3 };

#define SETTINGS(h) ES_TUPLE((h)->config.nodes, (h)->config.lease_ms, (h)->leases.shard_count)

void esi_holding_init(struct esi_holding *h)
{
    const size_t count = (size_t)h->record->shard_count;
    h->leases = (struct esi_leases){.shard_count = h->record->shard_count,
                                    .node_count = (int)es_tuple_size(h->config.nodes),
                                    .self = ESI_LEASE_NO_NODE,
                                    .lease_ns = h->config.lease_ms * ESI_NS_PER_MS};
    h->shards = es_alloc(count * sizeof *h->shards);
    for (size_t i = 0; i < count; i++)
        h->shards[i].holder = h->shards[i].last_holder = ESI_LEASE_NO_NODE;
}

static bool holding_is_voter(const struct esi_holding *h)
{
    return h->leases.self != ESI_LEASE_NO_NODE;
}

es_atom esi_holding_node(const struct esi_holding *h, int index)
{
    es_atom node;
    return es_get_atom(es_tuple_get(h->config.nodes, (size_t)index), &node) ? node : es_node_name();
}

bool esi_holding_has_successor(const struct esi_holding *h)
{
    if (!holding_is_voter(h))
        return false;
    for (int node = 0; node < h->leases.node_count; node++)
        if (node != h->leases.self && esi_leases_node_has(&h->leases, node, ESI_STATUS_ELIGIBLE, es_now_ns()))
            return true;
    return false;
}

bool esi_holding_is_voting(const struct esi_holding *h, int node)
{
    if (holding_is_voter(h))
        return esi_leases_node_has(&h->leases, node, ESI_STATUS_VOTES, es_now_ns());
    return h->is_voting[node] && es_now_ns() < h->heard_until_ns[node];
}

static bool holding_has_contact(const struct esi_holding *h, int node, int64_t now_ns)
{
    if (holding_is_voter(h))
        return esi_leases_node_has(&h->leases, node, 0, now_ns);
    return now_ns < h->heard_until_ns[node];
}

bool esi_holding_is_waking(const struct esi_holding *h)
{
    const int64_t now_ns = es_now_ns();
    if (holding_is_voter(h) || h->is_idle)
        return false;
    for (int node = 0; node < h->leases.node_count; node++)
        if (holding_has_contact(h, node, now_ns) && now_ns >= h->current_until_ns[node])
            return true;
    return false;
}

/* A majority would have replaced a node that is down. So it still hears the node that is silent here. */
bool esi_holding_is_cut_off(const struct esi_holding *h, char *text, size_t size)
{
    const int64_t now_ns = es_now_ns();
    char names[100] = "";
    if (!h->unheld || now_ns < h->quorate_since_ns + CUT_LEASES * h->leases.lease_ns)
        return false;
    for (int node = 0; node < h->leases.node_count; node++) {
        const size_t used = strlen(names);
        if (!holding_has_contact(h, node, now_ns))
            snprintf(names + used, sizeof names - used, "%s%s", used ? " or " : "",
                     es_atom_text(esi_holding_node(h, node)));
    }
    snprintf(
        text, size,
        "the link to %s seems to be down while other nodes reach it, so calls from here fail for %d shards. "
        "Repair the network between the two",
        names, h->unheld);
    return names[0] != '\0';
}

static void holding_check(const struct esi_holding *h) /* after each decision */
{
    int held_count = 0;
    for (int shard = 0; shard < h->leases.shard_count; shard++) {
        const struct esi_shard_lease *shared = &h->record->shards[shard];
        if (shared->number)
            held_count++;
        esi_check(shared->number <= h->record->latest);
        esi_check(!h->shards[shard].is_closing || shared->number);
        esi_check(!h->shards[shard].is_closing || !shared->holder);
    }
    esi_assert(held_count == h->held);
    esi_check(!h->held || holding_is_voter(h) || !h->leases.node_count);
}

/* ---- one shard ---- */

/* The order of the stores is that which esi_shard_is_held() needs. */
void esi_holding_follow(struct esi_holding *h, int shard, int64_t number, int64_t expires_ns,
                        bool is_stopping)
{
    struct esi_shard_lease *shared = &h->record->shards[shard];
    struct esi_held_shard *own = &h->shards[shard];
    const bool closes = is_stopping && !own->is_closing;
    if (closes)
        own->is_closing = true;
    if (shared->expires_ns != expires_ns)
        shared->expires_ns = expires_ns;
    if (!shared->number) {
        shared->number = number;
        h->held++;
        ESI_RETRY(es_send(h->host, ES_TUPLE(open_, shard, number)));
    }
    esi_assert(shared->number == number);
    if (closes) {
        shared->holder = 0;
        ESI_RETRY(es_send(h->host, ES_TUPLE(close_, shard, number)));
    }
}

int esi_holding_take_closed(struct esi_holding *h, es_term message)
{
    int64_t number;
    int shard;
    if (!es_match(message, ES_TUPLE(closed, &shard, &number)) || shard < 0 || shard >= h->leases.shard_count)
        return -1;
    if (!h->shards[shard].is_closing || h->record->shards[shard].number != number)
        return -1;
    h->record->shards[shard].number = 0;
    h->shards[shard].is_closing = false;
    h->held--;
    return shard;
}

/* Callers read the record all the time, so only a change is written. */
void esi_holding_publish(struct esi_holding *h, const uint64_t *names, int64_t now_ns)
{
    if (!h->unheld)
        h->unheld_since_ns = now_ns;
    h->unheld = 0;
    for (int shard = 0; shard < h->leases.shard_count; shard++) {
        struct esi_held_shard *own = &h->shards[shard];
        const uint64_t name = own->holder == ESI_LEASE_NO_NODE || own->is_closing ? 0 : names[own->holder];
        if (h->record->shards[shard].holder != name)
            h->record->shards[shard].holder = name;
        if (own->holder == ESI_LEASE_NO_NODE) {
            if (h->leases.node_count > 0 || h->elastic) /* a lone node awaits no other */
                h->unheld++;
        } else {
            if (own->last_holder != ESI_LEASE_NO_NODE && own->last_holder != own->holder)
                h->moves++;
            own->last_holder = own->holder;
        }
    }
    if (!h->unheld)
        h->has_been_complete = true;
    holding_check(h);
}

static void holding_publish_list(struct esi_holding *h, int64_t now_ns)
{
    uint64_t names[ESI_LEASE_NODES_MAX] = {0};
    const bool is_client = !holding_is_voter(h) && h->leases.node_count > 0;
    int votes = 0;
    for (int node = 0; node < MAX(h->leases.node_count, 1); node++) {
        const uint64_t name = esi_holding_node(h, node).w;
        const uint64_t contact = holding_has_contact(h, node, now_ns) ? name : 0;
        if (h->record->contacts[node] != contact)
            h->record->contacts[node] = contact;
        names[node] = is_client && now_ns >= h->current_until_ns[node] ? 0 : name;
        if (esi_holding_is_voting(h, node))
            votes++;
    }
    if (!h->unheld || votes <= h->leases.node_count / 2)
        h->quorate_since_ns = now_ns;
    esi_holding_publish(h, names, now_ns);
}

/* ---- sending ---- */

static void holding_send(const struct esi_holding *h, es_atom node, es_literal body)
{
    const es_atom self = holding_is_voter(h) ? esi_holding_node(h, h->leases.self) : es_node_name();
    es_literal message = ES_TUPLE(shards, PROTOCOL, self, SETTINGS(h), body);
    esi_remote_send_urgent(node, h->config.process, es_lend(message), h->config.lease_ms);
}

/* A node that is down is dialed seldom while all shards are served: it connects by itself when it is back. */
static void holding_send_listed(struct esi_holding *h, int to, es_literal body, int64_t now_ns)
{
    const es_atom node = esi_holding_node(h, to);
    if (now_ns >= h->heard_until_ns[to] && es_pid_is_none(esi_conn_table_find(node))) {
        const int64_t pause_ns = h->unheld ? h->leases.lease_ns / 4 : REPEAT_LEASES * h->leases.lease_ns;
        if (h->dialed_ns[to] && now_ns < h->dialed_ns[to] + pause_ns)
            return;
        h->dialed_ns[to] = now_ns;
    }
    holding_send(h, node, body);
}

/* ---- decisions ---- */

/* The wall clock's microseconds make the numbers rise also when all voters have lost theirs. */
static int64_t holding_next_number(const struct esi_holding *h)
{
    return MAX(h->record->latest + 1, (int64_t)(esi_clock_wall_ns() / 1000));
}

static void decide_alone(struct esi_holding *h, bool is_resting)
{
    const int64_t next = is_resting ? 0 : holding_next_number(h);
    for (int shard = 0; shard < h->leases.shard_count; shard++) {
        const int64_t current = h->record->shards[shard].number;
        const int64_t number = current ? current : next;
        if (number)
            esi_holding_follow(h, shard, number, INT64_MAX, is_resting);
        h->shards[shard].holder = number ? 0 : ESI_LEASE_NO_NODE;
        h->record->latest = MAX(h->record->latest, number);
    }
}

static int64_t decide_as_voter(struct esi_holding *h, bool is_resting, int64_t now_ns)
{
    const int64_t next_ns = esi_leases_decide(&h->leases, is_resting, now_ns, holding_next_number(h));
    int lost = 0;
    h->failed_moves = 0;
    for (int shard = 0; shard < h->leases.shard_count; shard++) {
        const struct esi_lease *l = &h->leases.shards[shard].lease;
        const bool is_stopping = l->phase == ESI_LEASE_STOPPING;
        h->failed_moves += l->failed_moves;
        const bool begins_to_stop = is_stopping && !h->shards[shard].is_closing;
        if (begins_to_stop && l->successor == ESI_LEASE_NO_NODE)
            lost++;
        if (is_stopping || l->phase == ESI_LEASE_RUNNING)
            esi_holding_follow(h, shard, l->claim, l->expires_ns, is_stopping);
        h->shards[shard].holder = esi_leases_holder(&h->leases, shard, now_ns);
        h->record->latest = MAX(h->record->latest, l->latest);
    }
    if (lost && !is_resting)
        ESI_HOLDING_LOG(h, ES_LOG_WARNING,
                        "%d shards stop here: no majority of its %d nodes has renewed their leases in time",
                        lost, h->leases.node_count);
    return next_ns;
}

/* A caller that comes between the two atomic steps makes the second fail. A later one sends `refresh`. */
static void client_follow_use(struct esi_holding *h, int64_t now_ns)
{
    enum esi_use unused = ESI_UNUSED;
    const bool was_idle = h->is_idle;
    if (atomic_exchange(&h->record->use, ESI_UNUSED) == ESI_USED)
        h->idle_ns = now_ns + IDLE_LEASES * h->leases.lease_ns;
    h->is_idle = now_ns >= h->idle_ns && atomic_compare_exchange_strong(&h->record->use, &unused, ESI_IDLE);
    if (h->is_idle) {
        memset(h->current_until_ns, 0, sizeof h->current_until_ns);
    } else if (was_idle) {
        h->poll_ns = 0;
        memset(h->dialed_ns, 0, sizeof h->dialed_ns);
    }
}

static bool client_must_poll(const struct esi_holding *h, int64_t now_ns)
{
    if (!h->is_idle || now_ns >= h->idle_poll_ns)
        return true;
    for (int shard = 0; shard < h->leases.shard_count; shard++)
        if (h->shards[shard].holder == ESI_LEASE_NO_NODE)
            return true;
    for (int node = 0; node < h->leases.node_count; node++)
        if (now_ns < h->heard_until_ns[node] && h->heard_until_ns[node] != INT64_MAX) /* it owes an answer */
            return true;
    return false;
}

/* A node that has answered counts as heard until it leaves a poll without an answer. */
static int64_t decide_as_client(struct esi_holding *h, int64_t now_ns)
{
    const int64_t period_ns = MIN(h->leases.lease_ns / 4, (int64_t)ESI_CLIENT_POLL_MS * ESI_NS_PER_MS);
    client_follow_use(h, now_ns);
    for (struct esi_held_shard *own = h->shards; own < h->shards + h->leases.shard_count; own++)
        if (own->holder != ESI_LEASE_NO_NODE && now_ns >= h->heard_until_ns[own->holder])
            own->holder = ESI_LEASE_NO_NODE;
    if (!client_must_poll(h, now_ns))
        return h->idle_poll_ns;
    if (now_ns < h->poll_ns)
        return h->poll_ns;
    h->poll_ns = now_ns + period_ns;
    h->idle_poll_ns = now_ns + REPEAT_LEASES * h->leases.lease_ns;
    for (int node = 0; node < h->leases.node_count; node++)
        h->heard_until_ns[node] = MIN(h->heard_until_ns[node], now_ns + h->leases.lease_ns - period_ns);
    const bool has_joined = !es_atom_equal(es_node_name(), es_am_nonode_nohost);
    if (!has_joined)
        return h->poll_ns;
    for (int to = 0; to < h->leases.node_count; to++)
        holding_send_listed(h, to, ES_T(poll_), now_ns);
    return h->poll_ns;
}

static void holding_take_position(struct esi_holding *h, int self, int64_t now_ns)
{
    if (self != ESI_LEASE_NO_NODE && !h->packet) {
        h->leases.shards = es_alloc((size_t)h->leases.shard_count * sizeof *h->leases.shards);
        h->packet = es_alloc((size_t)h->leases.shard_count * ESI_LEASES_ENTRY_BYTES_MAX);
    }
    h->leases.self = self;
    memset(h->heard_until_ns, 0, sizeof h->heard_until_ns);
    memset(h->dialed_ns, 0, sizeof h->dialed_ns);
    const int64_t incarnation = esi_service_incarnation();
    if (holding_is_voter(h))
        esi_leases_init(&h->leases, incarnation, now_ns);
}

/* A node may join after the service has started, and changes its name at `engset upgrade --restart`. It then
 * closes the shards of its former name, and sends nothing under that name. */
int64_t esi_holding_decide(struct esi_holding *h, int self, bool is_resting)
{
    const int64_t now_ns = es_now_ns();
    int64_t next_ns = 0;
    if (self != h->leases.self && !h->held)
        holding_take_position(h, self, now_ns);
    const bool is_renamed = self != h->leases.self;
    if (!h->leases.node_count)
        decide_alone(h, is_resting);
    else if (holding_is_voter(h))
        next_ns = decide_as_voter(h, is_resting || is_renamed, now_ns);
    else
        next_ns = decide_as_client(h, now_ns);
    holding_publish_list(h, now_ns);
    if (!holding_is_voter(h) || is_renamed)
        return next_ns;
    for (int to = 0; to < h->leases.node_count; to++) {
        const size_t size = to == self ? 0 : esi_leases_packet_for(&h->leases, to, h->packet);
        if (size)
            holding_send_listed(h, to, ES_TUPLE(status, es_bytes(h->packet, size)), now_ns);
    }
    return next_ns;
}

/* ---- events ---- */

static void holding_note_mismatch(struct esi_holding *h, es_atom node, es_term settings, int64_t now_ns)
{
    char theirs[120], ours[120];
    es_print(theirs, sizeof theirs, settings);
    es_print(ours, sizeof ours, es_lend(SETTINGS(h)));
    snprintf(
        h->mismatch, sizeof h->mismatch,
        "%.64s gets no vote: its nodes, lease_ms and shards are %s, and here %s. Configure all nodes alike",
        es_atom_text(node), theirs, ours);
    h->mismatch_until_ns = now_ns + 2 * h->leases.lease_ns;
    if (now_ns < h->mismatch_log_ns)
        return;
    h->mismatch_log_ns = now_ns + REPEAT_LEASES * h->leases.lease_ns;
    ESI_HOLDING_LOG(h, ES_LOG_ERROR, "%s", h->mismatch);
}

/* The sender gets an answer, since it may not be in the list of this node. */
static void holding_on_mismatch(struct esi_holding *h, es_atom node, es_term settings, es_term body,
                                int64_t now_ns)
{
    struct esi_lease_status summary = {0};
    int64_t peer_ms;
    es_bin packet;
    bool is_active;
    if (!es_match(settings, ES_TUPLE(ES_ANY, &peer_ms, ES_ANY)) || peer_ms < 0 ||
        peer_ms > ESI_SERVICE_LEASE_MAX_MS)
        return;
    if (es_match(body, ES_TUPLE(status, &packet)) && esi_leases_summarize(packet, &summary) < 0)
        return;
    if (es_match(body, ES_TUPLE(refused, &is_active))) {
        summary.flags = is_active ? ESI_STATUS_ELIGIBLE : 0;
    } else {
        is_active = h->held || (holding_is_voter(h) &&
                                esi_leases_node_has(&h->leases, h->leases.self, ESI_STATUS_ELIGIBLE, now_ns));
        holding_send(h, node, ES_TUPLE(refused, is_active));
    }
    if (holding_is_voter(h)) {
        for (int shard = 0; shard < h->leases.shard_count; shard++)
            esi_lease_on_mismatch(&h->leases.shards[shard].lease, &summary, peer_ms * ESI_NS_PER_MS, now_ns);
    }
    holding_note_mismatch(h, node, settings, now_ns);
}

static void holding_on_poll(struct esi_holding *h, es_atom client, int64_t now_ns)
{
    uint8_t bits[ESI_SHARDS_MAX / 8] = {0};
    for (int shard = 0; shard < h->leases.shard_count; shard++)
        if (h->shards[shard].holder == h->leases.self && !h->shards[shard].is_closing)
            bits[shard / 8] |= (uint8_t)(1U << shard % 8);
    h->clients_until_ns = now_ns + h->leases.lease_ns;
    holding_send(h, client,
                 ES_TUPLE(held, esi_holding_is_voting(h, h->leases.self), es_bytes(bits, sizeof bits)));
}

static void holding_on_held(struct esi_holding *h, int from, const uint8_t *bits)
{
    h->current_until_ns[from] = es_now_ns() + h->leases.lease_ns;
    h->heard_until_ns[from] = INT64_MAX;
    for (int shard = 0; shard < h->leases.shard_count; shard++) {
        if (bits[shard / 8] >> shard % 8 & 1)
            h->shards[shard].holder = from;
        else if (h->shards[shard].holder == from)
            h->shards[shard].holder = ESI_LEASE_NO_NODE;
    }
}

static bool holding_on_peer(struct esi_holding *h, es_atom node, es_term body, int64_t now_ns)
{
    const int from = esi_service_node_index(&h->config, node);
    es_bin bytes;
    if (holding_is_voter(h) && es_is(body, poll_))
        holding_on_poll(h, node, now_ns);
    if (from == ESI_LEASE_NO_NODE || from == h->leases.self)
        return false;
    h->heard_until_ns[from] = now_ns + h->leases.lease_ns;
    if (holding_is_voter(h) && es_match(body, ES_TUPLE(status, &bytes)))
        esi_leases_on_packet(&h->leases, from, bytes, now_ns);
    if (!holding_is_voter(h) && es_match(body, ES_TUPLE(held, &h->is_voting[from], &bytes)) &&
        bytes.size == ESI_SHARDS_MAX / 8)
        holding_on_held(h, from, bytes.data);
    return true;
}

bool esi_holding_handle(struct esi_holding *h, es_term message)
{
    es_term settings, body;
    es_atom node;
    const int shard = esi_holding_take_closed(h, message);
    if (shard >= 0) {
        if (holding_is_voter(h))
            esi_lease_on_stopped(&h->leases.shards[shard].lease, false, es_now_ns());
        return true;
    }
    if (es_is(message, refresh)) {
        h->idle_poll_ns = 0;
        return h->is_idle && !holding_is_voter(h);
    }
    if (!es_match(message, ES_TUPLE(shards, PROTOCOL, &node, &settings, &body)))
        return false;
    if (es_equal(settings, es_lend(SETTINGS(h))))
        return holding_on_peer(h, node, body, es_now_ns());
    holding_on_mismatch(h, node, settings, body, es_now_ns());
    return true;
}
