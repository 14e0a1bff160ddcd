/* members.c - opens and closes shards as the rules of an elastic member decide, and answers nodes in another
 * mode. */
#include "entity/shard/members.h"

#include <sys/param.h>
#include "cluster/signal/send.h"
#include "entity/store/writer.h"

ES_ATOMS(shards, refused, elastic);
ES_ATOM(poll_tag, "poll");

_Static_assert((int)ESI_SEATS == (int)ESI_HOLDERS_MAX, "a holder is a seat");
_Static_assert((int)ESI_MAP_SHARDS_MAX == (int)ESI_SHARDS_MAX, "the map has all shards");

/* ---- nodes in another mode ---- */

/* These messages are those of holding.c. A node with a list, or without one, finds other settings in them. */
static void members_send_to_other_mode(const struct esi_holding *h, es_atom node, es_literal body)
{
    es_literal settings = ES_TUPLE(elastic, h->config.lease_ms, h->leases.shard_count);
    es_literal message = ES_TUPLE(shards, ESI_HOLDING_PROTOCOL, es_node_name(), settings, body);
    esi_remote_send_exempt(ES_AT(h->config.process, node), es_lend(message));
}

static void members_probe(const void *holding, es_atom node)
{
    members_send_to_other_mode(holding, node, ES_T(poll_tag));
}

/* The answer makes the voters of a list abstain while this node may hold shards. */
static bool members_on_other_mode(const struct esi_holding *h, es_term message)
{
    es_term nodes, body;
    es_atom node;
    if (!es_match(message,
                  ES_TUPLE(shards, ESI_HOLDING_PROTOCOL, &node, ES_TUPLE(&nodes, ES_ANY, ES_ANY), &body)) ||
        es_is(nodes, elastic))
        return false;
    const bool is_active = h->held || h->elastic->rules.member.is_eligible;
    if (!es_match(body, ES_TUPLE(refused, ES_ANY)))
        members_send_to_other_mode(h, node, ES_TUPLE(refused, is_active));
    esi_elastic_on_other_mode(h->elastic, node);
    return true;
}

/* ---- the service ---- */

/* Writers have waited for the store already. */
es_err esi_shard_members_start(struct esi_holding *h, const char *database)
{
    const es_entities_spec *spec = h->record->spec;
    h->elastic = esi_elastic_new(&h->config, h->leases.shard_count, false);
    h->elastic->probe = members_probe;
    h->elastic->context = h;
    return esi_elastic_start(h->elastic, spec->store, database, !esi_entities_stored_version(spec));
}

bool esi_shard_members_handle(struct esi_holding *h, es_term message)
{
    const int shard = esi_holding_take_closed(h, message);
    if (shard < 0)
        return esi_elastic_handle(h->elastic, message) || members_on_other_mode(h, message);
    esi_membership_on_stopped(&h->elastic->rules, shard);
    return true;
}

/* A member that has left stays a contact for a lease, since its answers may still be on their way. */
static void members_publish(struct esi_holding *h, int64_t now_ns)
{
    const struct esi_member *m = &h->elastic->rules.member;
    uint64_t names[ESI_HOLDERS_MAX];
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const bool has_contact = seat == m->self || esi_view_has_contact(m, seat, now_ns);
        names[seat] = has_contact ? esi_elastic_node(h->elastic, seat).w : 0;
        if (h->record->contacts[seat] != names[seat])
            h->record->contacts[seat] = names[seat];
    }
    esi_holding_publish(h, names, now_ns);
}

int64_t esi_shard_members_decide(struct esi_holding *h)
{
    struct esi_elastic *e = h->elastic;
    struct esi_member *m = &e->rules.member;
    const es_entities_spec *spec = h->record->spec;
    e->has_opened = !esi_entities_stored_version(spec) || esi_writers_have_opened(h->record);
    m->intent.is_impaired = esi_entities_stored_version(spec) && esi_writers_lack_store(h->record);
    m->latest = MAX(m->latest, h->record->latest);
    const int64_t next_ns = esi_elastic_decide(e);
    h->record->latest = m->latest;
    for (int index = 0; index < m->shard_count; index++) {
        const struct esi_member_shard *shard = &m->shards[index];
        if (shard->phase != ESI_SHARD_CLOSED)
            esi_holding_follow(h, index, shard->number, shard->expires_ns,
                               shard->phase == ESI_SHARD_STOPPING);
        h->shards[index].holder = shard->holder;
    }
    h->clients_until_ns = e->gossip.clients_until_ns;
    members_publish(h, es_now_ns());
    return next_ns;
}
