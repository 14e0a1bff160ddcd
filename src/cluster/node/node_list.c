/* node_list.c - lists the connected nodes; also es_node_name() and es_monitor_node(). */
#include <engset/cluster.h>

#include <engset/process.h>
#include "cluster/conn/connection_table.h"
#include "cluster/conn/setup.h"
#include "cluster/node/node_monitor.h"
#include "term/compare.h"

es_err es_monitor_node(es_atom node, bool is_on)
{
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "monitor_node: the caller is not a process");
    return esi_node_monitor(es_self(), node, esi_connection_to(node), is_on);
}

es_atom es_node_name(void)
{
    return esi_node_name();
}

size_t es_nodes(es_atom *out, size_t capacity)
{
    return esi_conn_table_list(true, out, NULL, capacity);
}

size_t es_hidden_nodes(es_atom *out, size_t capacity)
{
    return esi_conn_table_list(false, out, NULL, capacity);
}
