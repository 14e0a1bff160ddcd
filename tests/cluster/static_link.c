/* static_link.c - a program that is linked with libengset.a, from which the linker takes only what is
 * referred to. */
#include <engset.h>
#include <stdio.h>

ES_ATOMS(erlang, node, nobody);
ES_ATOM(nowhere, "nobody@127.0.0.1");

ES_MAIN(args)
{
    es_term answer = es_none();
    if (es_node_join("static@127.0.0.1", &(es_join_options){.cookie = "secret"}) != ES_OK)
        es_halt(1);
    if (es_rpc(es_node_name(), erlang, node, ES_NIL, 5000, &answer) != ES_OK ||
        !es_is(answer, es_node_name())) {
        fprintf(stderr, "the node does not offer its own functions\n");
        es_halt(1);
    }
    if (es_try_call(ES_AT(nobody, nowhere), node, 5000, &answer) != ES_ECLOSED ||
        !es_match(answer, ES_TUPLE(es_am_nodedown, nowhere))) {
        fprintf(stderr, "the node does not call other nodes\n");
        es_halt(1);
    }
}
