/* fixed_node.c - the node c1@127.0.0.1 of a cluster without port mappers, for fixed_port.py.
 *
 *     fixed_node PORT
 *
 * For {call_back, Pid, Node} to `main` it ends the connection to Node, and sends `called` to Pid. */
#include <engset.h>
#include <stdio.h>
#include <stdlib.h>

ES_ATOMS(call_back, called);
ES_ATOM(main_name, "main");

ES_MAIN(args)
{
    const int port = args.count > 1 ? (int)strtol(args.values[1], NULL, 10) : 0;
    es_pid pid;
    es_atom node;
    if (es_node_join("c1@127.0.0.1", &(es_join_options){.port = port, .peer_port = port}) != ES_OK ||
        es_register(main_name, es_self()) != ES_OK) {
        (void)fprintf(stderr, "fixed_node: %s\n", es_last_detail());
        es_halt(1);
    }
    (void)es_io_write("ready\n");
    for (;;)
        es_receive {
            es_case(ES_TUPLE(call_back, &pid, &node)) {
                if (es_monitor_node(node, true) != ES_OK || es_disconnect_node(node) != ES_OK)
                    es_halt(1);
            }
            es_case(ES_TUPLE(es_am_nodedown, ES_ANY))
                es_send(pid, called);
        }
}
