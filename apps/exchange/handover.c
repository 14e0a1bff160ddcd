/* exchange/handover.c - tells how far a handover by `engset upgrade --restart` has come. */
#include "handover.h"
#include "exchange.h"

ES_ATOM(no_node, "nonode@nohost");

es_atom handover_node(void)
{
    return es_atom_equal(es_node_name(), no_node) ? (es_atom){0} : es_node_name();
}

/* The old OS process gives up its name before the new one starts the exchange. */
bool handover_is_old(void)
{
    return exchange->node.w && !es_atom_equal(es_node_name(), exchange->node);
}

/* The new OS process takes over the calls that only linger, or wait for a process. */
bool handover_is_drained(void)
{
    return exchange_calls_count() == 0;
}
