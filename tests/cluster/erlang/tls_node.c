/* tls_node.c - a node with encrypted connections: tls_test.erl calls it.
 *
 *     tls_node NAME FOLDER      FOLDER is one of `engset certs` */
#include <engset.h>
#include <engset/tls.h>
#include <stdio.h>

ES_ATOMS(tls_node, only_tls_1_3, joined);

static es_term double_it(es_term arguments)
{
    int64_t n;
    if (!es_match(arguments, ES_LIST(&n)))
        es_exit(es_am_badarg);
    return es_keep(2 * n);
}
ES_EXPORT(tls_node, double, 1, double_it);

/* [Node, Module, Function, Arguments] */
static es_term call_back(es_term arguments)
{
    es_atom node, module, function;
    es_term list, answer = es_none();
    if (!es_match(arguments, ES_LIST(&node, &module, &function, &list)))
        es_exit(es_am_badarg);
    if (es_rpc(node, module, function, list, 30000, &answer) != ES_OK)
        es_exit(es_am_noconnection);
    return answer;
}
ES_EXPORT(tls_node, call_back, 4, call_back);

static void join(const char *name, const es_tls_options *tls)
{
    if (es_tls_node_join(name, NULL, tls) != ES_OK) {
        fprintf(stderr, "tls_node: %s\n", es_last_detail());
        es_halt(1);
    }
}

ES_MAIN(args)
{
    char authority[512], certificate[512], key[512];
    snprintf(authority, sizeof authority, "%s/ca.pem", args.values[2]);
    snprintf(certificate, sizeof certificate, "%s/%s.pem", args.values[2], args.values[1]);
    snprintf(key, sizeof key, "%s/%s.key", args.values[2], args.values[1]);
    es_tls_options tls = {.ca_file = authority, .certificate_file = certificate, .key_file = key};
    es_pid test;
    if (es_register(tls_node, es_self()) != ES_OK)
        es_halt(1);
    join(args.values[1], &tls);
    printf("%s is ready\n", args.values[1]);
    fflush(stdout);
    es_receive
        es_case(ES_TUPLE(only_tls_1_3, &test))
            tls.min_version = ES_TLS_1_3;
    es_node_leave(ES_INFINITY);
    join(args.values[1], &tls);
    es_send(test, joined);
    es_sleep(ES_INFINITY);
}
