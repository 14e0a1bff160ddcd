/* outage.c - asks the other voters whether they have the store, and answers them. */
#include "entity/shard/outage.h"

#include <engset/logger.h>
#include "cluster/signal/urgent.h"
#include "entity/store/writer.h"
#include "platform/clock.h"

ES_ATOMS(store_down, store_up);

/* When a store returns for all, some nodes connect seconds before the others: an attempt may have to time out first.
 * And an answer may rest on a probe that is two seconds old. LOCAL_MS outlasts each. */
enum { ASK_MS = 250, ANSWER_LASTS_MS = 1000, LOCAL_MS = 4000 };

static void outage_send(const struct esi_holding *h, es_atom node, es_literal message)
{
    esi_remote_send_urgent(node, h->config.process, es_lend(message), h->config.lease_ms);
}

static void outage_on_down(const struct esi_holding *h, es_atom node)
{
    char cause[ESI_STORE_TEXT_BYTES];
    if (!esi_writers_health(h->record) || esi_writers_are_failing(h->record, cause, sizeof cause))
        return;
    if (esi_writers_probe(h->record))
        outage_send(h, node, ES_TUPLE(store_up, esi_writers_store_id(h->record)));
}

/* A node that has restarted may have accepted an empty store, which this one refuses. */
static void outage_on_up(struct esi_outage *o, const struct esi_holding *h, int64_t id)
{
    const int64_t own_id = esi_writers_store_id(h->record);
    const int64_t now_ns = es_now_ns();
    if (!o->ask_ns || (own_id && id != own_id))
        return;
    if (now_ns >= o->up_until_ns)
        o->up_since_ns = now_ns;
    o->up_until_ns = now_ns + ANSWER_LASTS_MS * (int64_t)ESI_NS_PER_MS;
}

bool esi_outage_handle(struct esi_outage *o, const struct esi_holding *h, es_term message, bool takes_shards)
{
    es_atom node;
    int64_t id;
    if (es_match(message, ES_TUPLE(store_up, &id))) {
        outage_on_up(o, h, id);
        return true;
    }
    if (!es_match(message, ES_TUPLE(store_down, &node)))
        return false;
    if (takes_shards && h->leases.self != ESI_LEASE_NO_NODE)
        outage_on_down(h, node);
    return true;
}

static void outage_ask(const struct esi_holding *h)
{
    const es_atom self = esi_holding_node(h, h->leases.self);
    for (int node = 0; node < h->leases.node_count; node++)
        if (node != h->leases.self && esi_holding_is_voting(h, node))
            outage_send(h, esi_holding_node(h, node), ES_TUPLE(store_down, self));
}

int64_t esi_outage_decide(struct esi_outage *o, const struct esi_holding *h)
{
    const int64_t now_ns = es_now_ns();
    if (h->leases.self == ESI_LEASE_NO_NODE || !esi_writers_lack_store(h->record)) {
        *o = (struct esi_outage){0};
        return 0;
    }
    const bool was_local = o->is_local;
    o->is_local = now_ns < o->up_until_ns && now_ns - o->up_since_ns >= LOCAL_MS * (int64_t)ESI_NS_PER_MS;
    if (o->is_local && !was_local && h->held)
        ESI_HOLDING_LOG(h, ES_LOG_WARNING,
                        "gives its %d shards to other nodes: they can use the store, and this one cannot",
                        h->held);
    if (now_ns >= o->ask_ns) {
        o->ask_ns = now_ns + ASK_MS * (int64_t)ESI_NS_PER_MS;
        outage_ask(h);
    }
    return o->ask_ns;
}
