/* nodedown.c - ends a lost connection: stops its reader, breaks its links, and fires its monitors.
 *
 * signal/link_table.c sends `noconnection` for each link. node/node_monitor.c and node/node_events.c react to
 * the exit of the connection process. */
#include "cluster/conn/nodedown.h"

#include <engset/logger.h>
#include <engset/process.h>
#include "cluster/conn/connection_table.h"
#include "cluster/conn/reader.h"
#include "cluster/node/command_name.h"
#include "cluster/signal/link_table.h"

void esi_nodedown(es_atom node, es_pid reader)
{
    esi_read_end(reader);
    esi_conn_table_lose(es_self());
    esi_link_table_end_all();
    es_log(esi_connection_log_level(es_atom_text(node)), "connection to %s lost", es_atom_text(node));
    /* The exit notifies the links and monitors of this process, and the subscribers of `nodedown`. Until then
     * no other connection to the peer can be up. */
    es_exit(es_am_noconnection);
}
