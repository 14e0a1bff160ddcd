/* tests/swarm/cluster.c - names and connects the nodes. They use a fixed port, and no port mapper. */
#include "cluster.h"
#include "plan.h"
#include "shared.h"

ES_ATOMS(swarm, ping);

static int self_index;
static es_atom names[SWARM_NODES];

static es_term cluster_ping(es_term arguments)
{
    return arguments;
}
ES_EXPORT(swarm, ping, 0, cluster_ping);

void cluster_join(int index)
{
    self_index = index;
    for (int i = 0; i < SWARM_NODES; i++) {
        char name[32];
        const int length = snprintf(name, sizeof name, "swarm@127.0.0.%d", i + 1);
        CHECK_OK("term.h", es_atom_make(name, length, &names[i]));
    }
    const es_join_options options = {
        .cookie = "only-for-the-swarm-on-loopback",
        .port = shared->node_port,
        .peer_port = plan.has_proxy ? shared->proxy_port : shared->node_port,
        .ticktime_ms = 10 * HANG_MS, /* a tick must not resolve a hang */
    };
    CHECK_OK("cluster.h", es_node_join(es_atom_text(names[index]), &options));
}

static bool cluster_reaches(int index)
{
    es_term result = es_none();
    const es_err error = es_rpc(names[index], swarm, ping, es_nil(), HANG_MS, &result);
    es_drop(result);
    return error == ES_OK;
}

/* One node at a time: otherwise they compete for the lock of global, and back off for seconds. */
void cluster_form(void)
{
    for (int i = 1; i < SWARM_NODES; i++) {
        while (i == self_index && !cluster_reaches(0))
            es_sleep(1); /* the proxy does not listen yet */
        shared_barrier();
        CHECK_OK("global.h", es_global_sync(HANG_MS));
        shared_barrier();
    }
}

void cluster_flush(void)
{
    CHECK_OK("global.h", es_global_sync(HANG_MS));
    for (int i = 0; i < SWARM_NODES; i++)
        CHECK("DST-01", cluster_reaches(i));
    shared_barrier();
}

bool cluster_connect(void)
{
    if ((int)es_nodes(NULL, 0) == plan.node_count - 1)
        return true;
    for (int i = 0; i < SWARM_NODES; i++)
        if (i != self_index)
            cluster_reaches(i);
    return false;
}

es_atom swarm_node_name(int index)
{
    return names[index];
}

es_atom swarm_random_peer(void)
{
    const int distance = 1 + swarm_below(SWARM_NODES - 1);
    return names[(self_index + distance) % SWARM_NODES];
}

void swarm_maybe_disconnect(es_atom node)
{
    if (!swarm_one_in(plan.disconnect_period))
        return;
    COUNT(cuts);
    CHECK_OK("cluster.h", es_disconnect_node(node));
}

bool swarm_has_cuts(void)
{
    return plan.disconnect_period > 0 || plan.has_proxy;
}

bool swarm_is_cut(es_term reason)
{
    if (!swarm_has_cuts())
        return false;
    return es_is(reason, es_am_noconnection) || es_is(reason, es_am_nodedown) ||
           es_match(reason, ES_TUPLE(es_am_nodedown, ES_ANY));
}
