/* erlang_node.c - a C program that is a node in a cluster of Erlang nodes.
 *
 *     erlang_node --name c1@127.0.0.1
 *
 * In an Erlang shell with the same cookie (erl -name e1@127.0.0.1):
 *
 *     net_adm:ping('c1@127.0.0.1').                               %% pong
 *     gen_server:call({counter, 'c1@127.0.0.1'}, {add, 2}).       %% {ok,2}
 *     supervisor:which_children({root_sup, 'c1@127.0.0.1'}).
 *     rpc:call('c1@127.0.0.1', calculator, multiply, [6, 7]).     %% 42
 *     rpc:call('c1@127.0.0.1', pg, get_members, [group]).         %% []
 *
 * It ends when it gets a signal, or `stop`. */
#include <engset.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

ES_ATOMS(echo, add, ok, crash, stop, not_joined);

/* ---- answers {echo, From, Ref, Term} with {Ref, Term} ---- */

typedef struct {
    int unused;
} echoer;

static es_answer echo_info(echoer *self, es_term message)
{
    es_pid from;
    es_ref ref;
    es_term term;
    (void)self;
    if (es_match(message, ES_TUPLE(echo, &from, &ref, &term)))
        es_send(from, ES_TUPLE(ref, term));
    return es_noreply();
}
ES_SERVER(echo_server, echoer, .info = echo_info);

/* ---- gen_server:call(counter, {add, N}) is {ok, Total} ---- */

typedef struct {
    int64_t total;
} counter;
ES_STRUCT(counter, total);

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    int64_t n;
    (void)from;
    if (es_match(request, ES_TUPLE(add, &n)))
        return es_reply(ES_TUPLE(ok, self->total += n));
    return es_unknown(request);
}
ES_SERVER(counter_server, counter, .call = counter_call, .state = ES_STATE(counter));

/* ---- ends with the reason in {crash, Reason} ---- */

static es_answer crasher_info(echoer *self, es_term message)
{
    es_term reason;
    (void)self;
    if (es_match(message, ES_TUPLE(crash, &reason)))
        return es_stop(reason);
    return es_noreply();
}
ES_SERVER(crasher_server, echoer, .info = crasher_info);

ES_SUPERVISOR(root_sup, .intensity = 1000, .period_s = 1,
              ES_CHILDREN({.id = "echo", ES_START(echo_server, .name = "echo")},
                          {.id = "counter", ES_START(counter_server, .name = "counter")},
                          {.id = "crasher", ES_START(crasher_server, .name = "crasher")}));

/* ---- a function for rpc:call() ---- */

static es_term multiply(es_term arguments)
{
    int64_t a, b;
    if (!es_match(arguments, ES_LIST(&a, &b)))
        es_exit(es_am_badarg);
    return es_keep(a * b);
}
ES_EXPORT(calculator, multiply, 2, multiply);

/* ---- the scope pg for rpc:call(), as at an Erlang node ---- */

static es_term join(es_term arguments)
{
    es_term group;
    es_pid pid;
    if (!es_match(arguments, ES_LIST(&group, &pid)) || es_pg_join(es_am_pg, group, pid) != ES_OK)
        es_exit(es_am_badarg);
    return es_from_atom(ok);
}
ES_EXPORT(pg, join, 2, join);

static es_term leave(es_term arguments)
{
    es_term group;
    es_pid pid;
    if (!es_match(arguments, ES_LIST(&group, &pid)))
        es_exit(es_am_badarg);
    return es_from_atom(es_pg_leave(es_am_pg, group, pid) == ES_OK ? ok : not_joined);
}
ES_EXPORT(pg, leave, 2, leave);

static es_term members(es_term arguments)
{
    es_term group;
    if (!es_match(arguments, ES_LIST(&group)))
        es_exit(es_am_badarg);
    return es_pg_members(es_am_pg, group);
}
ES_EXPORT(pg, get_members, 1, members);

/* ---- the command line ---- */

static const char *read_options(es_args args, es_join_options *options)
{
    static const struct option known[] = {
        {"name", required_argument, NULL, 'n'},   {"cookie-file", required_argument, NULL, 'f'},
        {"cookie", required_argument, NULL, 'c'}, {"ticktime", required_argument, NULL, 't'},
        {"hidden", no_argument, NULL, 'h'},       {0}};
    const char *name = "c1@127.0.0.1";
    for (int option; (option = getopt_long(args.count, args.values, "", known, NULL)) != -1;) {
        if (option == 'n') {
            name = optarg;
        } else if (option == 'f') {
            options->cookie_file = optarg;
        } else if (option == 't') {
            options->ticktime_ms = atoll(optarg) * 1000;
        } else if (option == 'c') { /* other users of this machine see the arguments: it is for tests */
            fprintf(stderr, "erlang_node: --cookie shows the cookie to all users: use --cookie-file\n");
            options->cookie = strdup(optarg);
            memset(optarg, 'x', strlen(optarg));
        } else if (option == 'h') {
            options->hidden = true;
        } else if (option == '?') {
            return NULL;
        }
    }
    return name;
}

ES_MAIN(args)
{
    es_join_options options = {0};
    const char *name = read_options(args, &options);
    if (!name)
        es_halt(2);
    if (es_node_join(name, &options) != ES_OK) {
        fprintf(stderr, "erlang_node: %s\n", es_last_detail());
        es_halt(1);
    }
    es_start_opt(ES_WITH(.name = "root_sup", .link = true), &root_sup, 0);
    es_pg_start(es_am_pg);
    printf("%s is ready\n", name);
    fflush(stdout);
    es_receive
        es_case(stop) {
        }
}
