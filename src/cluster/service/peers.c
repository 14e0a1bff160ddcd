/* peers.c - the messages between the processes of one service: see peers.h. */
#include "cluster/service/peers.h"

#include "cluster/conn/connection_table.h"
#include "cluster/service/hand_over.h"
#include "cluster/signal/send.h"
#include "cluster/signal/urgent.h"

ES_ATOMS(lease, status, state);

enum { PROTOCOL = ESI_SERVICE_PROTOCOL };

#define CONFIG(s) ES_TUPLE((s)->config.nodes, (s)->config.lease_ms)
#define MESSAGE(s, body) \
    es_lend(ES_TUPLE(lease, PROTOCOL, esi_service_node(s, (s)->lease.self), CONFIG(s), body))

/* ---- sending ---- */

/* A node that ends flushes its connections. So its last statuses, which free the votes, go there too. */
static void peers_send_status(const struct esi_service *s, es_atom node, struct esi_lease_status fields)
{
    const es_pid pid = esi_service_published(s);
    const es_term published = es_pid_is_none(pid) ? es_from_atom(es_am_undefined) : es_lend(pid);
    /* status_read() has the same order. */
    es_literal numbers = ES_TUPLE(fields.flags, fields.incarnation, fields.stamp_ns, fields.echo_incarnation,
                                  fields.echo_ns, fields.claim, fields.vote, fields.vote_ns, fields.highest,
                                  fields.latest, fields.state, fields.released);
    es_literal body = ES_TUPLE(status, numbers, published);
    const es_term message = MESSAGE(s, body);
    esi_remote_send_urgent(node, s->config.process, message, s->config.lease_ms);
    if (s->lease.is_leaving)
        esi_remote_send_exempt(ES_AT(s->config.process, node), message);
}

static bool peers_is_connected(const struct esi_service *s, int to, int64_t now_ns)
{
    return esi_lease_node_has(&s->lease, to, 0, now_ns) ||
           !es_pid_is_none(esi_conn_table_find(esi_service_node(s, to)));
}

/* A node that is down is tried seldom while the service runs: it connects by itself when it is back. */
static bool peers_may_connect(const struct esi_service *s, int to, int64_t now_ns)
{
    const bool is_held = esi_lease_holder(&s->lease, now_ns) != ESI_LEASE_NO_NODE;
    const int64_t leases = is_held ? ESI_SERVICE_REPEAT_LEASES : 1;
    const int64_t last_ns = s->peers.connected_ns[to];
    return !last_ns || now_ns >= last_ns + leases * esi_service_lease_ns(s);
}

void esi_service_send_statuses(struct esi_service *s, const struct esi_lease_plan *plan, int64_t now_ns)
{
    const bool is_news = !es_pid_equal(esi_service_published(s), s->publication.pid);
    for (int to = 0; to < s->lease.count; to++) {
        const bool is_planned = plan->receivers >> to & 1;
        if (to == s->lease.self || !(is_planned || is_news))
            continue;
        if (!peers_is_connected(s, to, now_ns)) {
            if (!peers_may_connect(s, to, now_ns))
                continue;
            s->peers.connected_ns[to] = now_ns;
        }
        peers_send_status(s, esi_service_node(s, to), esi_lease_status_for(&s->lease, plan, to));
    }
}

void esi_service_send_state(const struct esi_service *s)
{
    const es_atom node = esi_service_node(s, s->lease.successor);
    es_literal body = ES_TUPLE(state, s->lease.claim, s->state.kept);
    esi_remote_send_exempt(ES_AT(s->config.process, node), MESSAGE(s, body));
}

/* ---- receiving ---- */

static bool status_read(es_term body, struct esi_lease_status *out, es_pid *published)
{
    es_term fields, pid;
    int64_t value;
    if (!es_match(body, ES_TUPLE(status, &fields, &pid)))
        return false;
    if (!es_match(fields, ES_TUPLE(&out->flags, &out->incarnation, &out->stamp_ns, &out->echo_incarnation,
                                   &out->echo_ns, &out->claim, &out->vote, &out->vote_ns, &out->highest,
                                   &out->latest, &out->state, &out->released)))
        return false;
    for (size_t i = 0; es_get_int64(es_tuple_get(fields, i), &value); i++)
        if (value < 0 || value > ESI_LEASE_VALUE_MAX)
            return false;
    return es_get_pid(pid, published) || es_is(pid, es_am_undefined);
}

/* The sender gets a reply, since it may not be in the list of this node. */
static void peers_on_mismatch(struct esi_service *s, es_atom node, es_term config,
                              const struct esi_lease_status *fields, int64_t now_ns)
{
    char text[256];
    int64_t peer_ms;
    if (!es_match(config, ES_TUPLE(ES_ANY, &peer_ms)) || peer_ms < 0 || peer_ms > ESI_SERVICE_LEASE_MAX_MS)
        return;
    if (!esi_service_is_alone(s))
        esi_lease_on_mismatch(&s->lease, fields, peer_ms * ESI_NS_PER_MS, now_ns);
    const struct esi_lease_plan reply = {.is_reply = true};
    if (!(fields->flags & ESI_STATUS_REPLY))
        peers_send_status(s, node, esi_lease_status_for(&s->lease, &reply, ESI_LEASE_NO_NODE));
    s->peers.mismatch = node;
    s->peers.mismatch_until_ns = now_ns + peer_ms * ESI_NS_PER_MS + esi_service_lease_ns(s);
    if (now_ns < s->peers.warn_ns)
        return;
    s->peers.warn_ns = now_ns + ESI_SERVICE_REPEAT_LEASES * esi_service_lease_ns(s);
    es_print(text, sizeof text, config);
    ESI_SERVICE_LOG(s, ES_LOG_ERROR,
                    "%s has a different node list or lease, %s, and gets no vote: configure all nodes alike",
                    es_atom_text(node), text);
}

void esi_service_on_peer(struct esi_service *s, es_term message, int64_t now_ns)
{
    struct esi_lease_status fields;
    es_pid published = ES_NO_PID;
    es_term config, body, term;
    es_atom node;
    int64_t number;
    if (!s->lease.count || !es_match(message, ES_TUPLE(lease, PROTOCOL, &node, &config, &body)))
        return;
    const int from = esi_service_node_index(&s->config, node);
    const bool is_listed = from != ESI_LEASE_NO_NODE && from != s->lease.self;
    const bool is_peer = is_listed && es_equal(config, es_lend(CONFIG(s)));
    const bool is_status = status_read(body, &fields, &published);
    if (is_status && is_peer) {
        esi_lease_on_status(&s->lease, from, &fields, now_ns);
        if (s->lease.peers[from].status.stamp_ns == fields.stamp_ns) /* no later one has overtaken it */
            s->peers.published[from] = published;
    } else if (is_status) {
        peers_on_mismatch(s, node, config, &fields, now_ns);
    } else if (is_peer && es_match(body, ES_TUPLE(state, &number, &term)) && number <= ESI_LEASE_VALUE_MAX) {
        if (esi_lease_on_state(&s->lease, number, now_ns))
            esi_hand_over_accept(s, from, term);
    }
}
