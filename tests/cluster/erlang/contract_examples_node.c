/* contract_examples_node.c - takes the steps of the example contracts through the proxies of
 * contract_examples_test.erl. */
#include <stdio.h>
#include "../../contract/examples/steps.h"

static es_term steps(es_term arguments)
{
    es_pid proxies;
    if (!es_match(arguments, ES_LIST(&proxies)))
        es_exit(es_am_badarg);
    example_steps(proxies);
    return es_from_atom(es_am_ok);
}
ES_EXPORT(contract_examples_node, steps, 1, steps);

ES_MAIN(args)
{
    if (es_node_join(args.values[1], NULL) != ES_OK) {
        fprintf(stderr, "contract_examples_node: %s\n", es_last_detail());
        es_halt(1);
    }
    printf("%s is ready\n", args.values[1]);
    fflush(stdout);
    es_sleep(ES_INFINITY);
}
