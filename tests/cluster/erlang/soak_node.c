/* soak_node.c - a node whose processes link to and monitor processes of other nodes, for cluster-soak.
 *
 *     soak_node c1@127.0.0.1 FRIEND       FRIEND is a node that is there already; it may be this one
 *
 * Each pair is a process here and one on another node. The other one is killed after some time, or its node is lost
 * before. Then the process here must get one DOWN and one EXIT, and no more. soak.erl does the same. */
#include <engset.h>
#include <stdio.h>
#include <string.h>

ES_ATOMS(soak, hold, report, killed, friend_, hello);

enum { PAIR_EACH_MS = 20, LIFE_MAX_MS = 3000, PATIENCE_MS = 30000, HOLD_MS = 40000, QUIET_MS = 500 };
enum { NODES_MAX = 16 };

static _Atomic(int64_t) good, bad;

/* Ends by itself, since the connection may be lost before the link is made. */
static es_term hold_here(es_term arguments)
{
    (void)arguments;
    es_sleep(HOLD_MS);
    return es_none();
}
ES_EXPORT(soak, hold, 0, hold_here);

/* [Node]: ends the connection, and returns whether there was one. */
static es_term cut(es_term arguments)
{
    es_atom node, nodes[NODES_MAX];
    const size_t count = es_nodes(nodes, NODES_MAX);
    if (!es_match(arguments, ES_LIST(&node)))
        es_exit(es_am_badarg);
    for (size_t i = 0; i < count && i < NODES_MAX; i++)
        if (es_atom_equal(nodes[i], node) && es_disconnect_node(node) == ES_OK)
            return es_from_atom(es_am_true);
    return es_from_atom(es_am_false);
}
ES_EXPORT(soak, cut, 1, cut);

/* [Good, Bad, Processes] */
static es_term tell(es_term arguments)
{
    es_node_info info;
    (void)arguments;
    es_node_info_get(&info);
    return es_keep(ES_LIST((int64_t)good, (int64_t)bad, info.processes));
}
ES_EXPORT(soak, report, 0, tell);

/* Counts the messages about the end of the other process, until there is none for `time_ms`. */
static void count_ends(es_pid other, es_ref ref, int64_t time_ms, int *downs, int *exits)
{
    for (bool more = true; more;)
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
                (*downs)++;
            es_case(ES_TUPLE(es_am_EXIT, other, ES_ANY))
                (*exits)++;
            es_after(*downs &&*exits ? QUIET_MS : time_ms)
                more = false;
        }
}

static void pair(es_term about)
{
    es_atom node;
    es_pid other;
    int downs = 0, exits = 0;
    es_trap_exit(true);
    if (!es_get_atom(about, &node) || es_spawn_at(node, soak, hold, ES_NIL, &other) != ES_OK)
        return; /* the node is gone */
    es_ref ref = es_monitor(other);
    if (es_link(other) != ES_OK)
        return;
    es_sleep((int64_t)(es_random() % LIFE_MAX_MS));
    es_send_exit(other, es_am_kill);
    count_ends(other, ref, PATIENCE_MS, &downs, &exits);
    if (downs == 1 && exits == 1) {
        good++;
        return;
    }
    bad++;
    fprintf(stderr, "%s: %d DOWN and %d EXIT from %s\n", es_atom_text(es_node_name()), downs, exits,
            es_atom_text(node));
}

ES_MAIN(args)
{
    es_atom nodes[NODES_MAX], other;
    if (args.count < 3 || es_node_join(args.values[1], &(es_join_options){.ticktime_ms = 8000}) != ES_OK ||
        es_atom_make(args.values[2], strlen(args.values[2]), &other) != ES_OK) {
        fprintf(stderr, "%s\n", es_last_detail());
        es_halt(1);
    }
    for (;;) {
        const size_t count = es_nodes(nodes, NODES_MAX);
        if (count == 0 && !es_atom_equal(other, es_node_name()))
            es_send(ES_AT(friend_, other), hello); /* connects */
        if (count > 0)
            es_spawn(pair, nodes[es_random() % (count < NODES_MAX ? count : NODES_MAX)]);
        es_sleep(PAIR_EACH_MS);
    }
}
