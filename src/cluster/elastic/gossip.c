/* gossip.c - sends and reads the statuses of members, and polls them for a client. */
#include "cluster/elastic/gossip.h"

#include <engset/build.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/handshake.h"
#include "cluster/signal/send.h"
#include "cluster/signal/urgent.h"
#include "platform/clock.h"

ES_ATOMS(member, status, names, state);
ES_ATOM(poll_tag, "poll");

enum { PROTOCOL = 1 };

#define MESSAGE(e, body) \
    es_lend(ES_TUPLE(member, PROTOCOL, es_node_name(), (e)->rules.member.shard_count, body))

static size_t gossip_served_bytes(const struct esi_elastic *e)
{
    return (size_t)(e->rules.member.shard_count + 7) / 8;
}

/* ---- sending ---- */

/* A node that exits flushes only its main connections. So the messages of a member that stops go there
 * too. */
static void gossip_send(const struct esi_elastic *e, es_atom node, es_literal body)
{
    const struct esi_member *m = &e->rules.member;
    const bool is_nameless =
        es_atom_equal(es_node_name(), es_am_nonode_nohost) || es_atom_equal(node, es_am_nonode_nohost);
    if (is_nameless || es_atom_equal(node, es_node_name()))
        return;
    const es_term message = MESSAGE(e, body);
    esi_remote_send_urgent(node, e->config->process, message, e->config->lease_ms);
    if (m->intent.is_resting)
        esi_remote_send_exempt(ES_AT(e->config->process, node), message);
}

static void gossip_send_status_to(const struct esi_elastic *e, es_atom node)
{
    const struct esi_member_status *s = &e->rules.status;
    const es_pid pid = e->gossip.sent_published;
    /* A member has no status before it has had a seat. */
    esi_assert(s->id > 0);
    esi_assert(s->seat != ESI_NO_SEAT);
    /* status_read() has the same order. */
    es_literal fields = ES_TUPLE(s->seat, s->id, s->order, s->lease_ms, s->serial, s->flags, s->timeline,
                                 s->seat_version, s->map_version, s->latest, s->state);
    gossip_send(e, node,
                ES_TUPLE(status, fields, es_bytes(s->heard, sizeof s->heard),
                         es_bytes(s->served, gossip_served_bytes(e)),
                         es_pid_is_none(pid) ? ES_T(es_am_undefined) : ES_T(pid)));
}

static bool gossip_is_in_contact(const struct esi_elastic *e, int seat, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    return esi_view_has_contact(m, seat, now_ns) && !(m->peers[seat].status.flags & ESI_MEMBER_LEFT);
}

/* A member that no status has come from is dialed by the name in its seat. */
void esi_gossip_send_status(const struct esi_elastic *e, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const struct esi_member_peer *peer = &m->peers[seat];
        const bool is_in_contact = gossip_is_in_contact(e, seat, now_ns);
        const bool is_known = peer->status.id == peer->seat.id && esi_view_has_contact(m, seat, now_ns);
        es_atom node;
        if (is_in_contact)
            gossip_send_status_to(e, esi_elastic_node(e, seat));
        if (seat == m->self || peer->seat.state != ESI_SEAT_TAKEN || is_known)
            continue;
        if (es_atom_make(peer->seat.name, strlen(peer->seat.name), &node) == ES_OK)
            gossip_send_status_to(e, node);
    }
}

void esi_gossip_send_state(const struct esi_elastic *e, int seat, int64_t number, es_term term)
{
    const struct esi_member *m = &e->rules.member;
    esi_assert(m->is_singleton);
    esi_assert(seat != ESI_NO_SEAT);
    es_literal body = ES_TUPLE(state, m->self, m->timeline, number, term);
    esi_remote_send_exempt(ES_AT(e->config->process, esi_elastic_node(e, seat)), MESSAGE(e, body));
}

/* ---- a client ---- */

static bool client_knows(const struct esi_elastic *e, es_atom node, int64_t now_ns)
{
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (e->rules.member.peers[seat].node == node.w && gossip_is_in_contact(e, seat, now_ns))
            return true;
    return false;
}

/* Asks the members that it has only been told of. If no member answers, any connected node may be one. */
static void client_search(const struct esi_elastic *e, bool has_contact, int64_t now_ns)
{
    es_atom nodes[ESI_GOSSIP_NODES_MAX], node;
    es_term head;
    for (es_term rest = e->gossip.names; es_get_cons(rest, &head, &rest);)
        if (es_get_atom(head, &node) && !client_knows(e, node, now_ns))
            gossip_send(e, node, ES_TUPLE(poll_tag, (bool)!has_contact));
    if (has_contact)
        return;
    size_t count = es_nodes(nodes, ESI_GOSSIP_NODES_MAX);
    if (count == 0) /* this node may be hidden */
        count = es_hidden_nodes(nodes, ESI_GOSSIP_NODES_MAX);
    for (size_t i = 0; i < count && i < ESI_GOSSIP_NODES_MAX; i++)
        esi_remote_send_exempt(ES_AT(e->config->process, nodes[i]),
                               MESSAGE(e, ES_TUPLE(poll_tag, es_am_true)));
}

/* The members take turns to name the others. */
int64_t esi_gossip_poll(struct esi_elastic *e, int64_t now_ns)
{
    const int64_t beat_ns = e->rules.member.lease_ns / ESI_BEATS;
    int seats[ESI_SEATS];
    unsigned count = 0;
    esi_assert(esi_elastic_is_client(e));
    if (now_ns < e->gossip.poll_ns)
        return e->gossip.poll_ns;
    e->gossip.poll_ns = now_ns + MIN(beat_ns / 2, ESI_GOSSIP_POLL_MS * ESI_NS_PER_MS);
    e->gossip.poll_count++;
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (gossip_is_in_contact(e, seat, now_ns))
            seats[count++] = seat;
    for (unsigned i = 0; i < count; i++) {
        const bool wants_names = i == e->gossip.poll_count % count;
        gossip_send(e, esi_elastic_node(e, seats[i]), ES_TUPLE(poll_tag, wants_names));
    }
    if (now_ns >= e->gossip.dial_ns) {
        e->gossip.dial_ns = now_ns + beat_ns;
        client_search(e, count > 0, now_ns);
    }
    return e->gossip.poll_ns;
}

static bool client_on_names(struct esi_elastic *e, es_term list, int64_t now_ns)
{
    if (es_list_length(list) > ESI_SEATS || es_equal(list, e->gossip.names))
        return false;
    es_drop(e->gossip.names);
    e->gossip.names = es_keep(list);
    e->gossip.dial_ns = 0;
    client_search(e, true, now_ns);
    return true;
}

/* ---- receiving ---- */

/* A client that has disconnected is not dialed: it may have stopped, and otherwise asks again. */
static void gossip_on_poll(struct esi_elastic *e, es_atom client, bool wants_names, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    if (!e->rules.status.id || !esi_conn_table_is_up(client))
        return;
    e->gossip.clients_until_ns = now_ns + m->lease_ns;
    gossip_send_status_to(e, client);
    if (!wants_names)
        return;
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (seat == m->self || esi_view_receives(m, seat, now_ns))
            es_build(b, esi_elastic_node(e, seat));
    es_build_end(b);
    const es_term list = es_builder_finish(b);
    gossip_send(e, client, ES_TUPLE(names, list));
    es_drop(list);
}

static bool status_read(es_term body, size_t served_bytes, struct esi_member_status *out, es_pid *published)
{
    es_term fields, pid;
    es_bin heard, served;
    if (!es_match(body, ES_TUPLE(status, &fields, &heard, &served, &pid)))
        return false;
    if (heard.size != sizeof out->heard || served.size != served_bytes)
        return false;
    if (!es_match(fields,
                  ES_TUPLE(&out->seat, &out->id, &out->order, &out->lease_ms, &out->serial, &out->flags,
                           &out->timeline, &out->seat_version, &out->map_version, &out->latest, &out->state)))
        return false;
    memcpy(out->heard, heard.data, heard.size);
    memcpy(out->served, served.data, served.size);
    if (!es_get_pid(pid, published))
        *published = ES_NO_PID;
    return esi_member_status_is_valid(out);
}

static bool gossip_on_status(struct esi_elastic *e, es_atom node, es_term body, int64_t now_ns)
{
    struct esi_member_status fields = {0};
    es_pid published;
    if (!status_read(body, gossip_served_bytes(e), &fields, &published))
        return false;
    if (!esi_membership_on_status(&e->rules, node.w, &fields, now_ns))
        return false;
    e->gossip.published[fields.seat] = published;
    return true;
}

bool esi_gossip_handle(struct esi_elastic *e, es_term message, int64_t now_ns)
{
    es_term body, list;
    es_atom node;
    int64_t shard_count;
    bool wants_names;
    if (!es_match(message, ES_TUPLE(member, PROTOCOL, &node, &shard_count, &body)))
        return false;
    if (!esi_node_name_is_valid(es_atom_text(node), es_atom_length(node)))
        return false;
    if (es_match(body, ES_TUPLE(poll_tag, &wants_names))) {
        gossip_on_poll(e, node, wants_names, now_ns);
        return false;
    }
    if (shard_count != e->rules.member.shard_count) {
        e->gossip.mismatch = node;
        e->gossip.mismatch_count = shard_count;
        e->gossip.mismatch_until_ns = now_ns + e->rules.member.lease_ns;
        return true;
    }
    if (es_match(body, ES_TUPLE(names, &list)))
        return client_on_names(e, list, now_ns);
    return gossip_on_status(e, node, body, now_ns);
}

bool esi_gossip_read_state(es_term message, struct esi_gossip_state *out)
{
    es_literal body = ES_TUPLE(state, &out->seat, &out->timeline, &out->number, &out->term);
    if (!es_match(message, ES_TUPLE(member, PROTOCOL, ES_ANY, 1, body)))
        return false;
    return out->seat >= 0 && out->seat < ESI_SEATS && out->number > 0 && out->number <= ESI_MEMBER_VALUE_MAX;
}
