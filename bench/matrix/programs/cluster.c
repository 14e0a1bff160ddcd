/* cluster.c - groups and global names with SIZE members, and calls that send SIZE bytes to another node.
 *
 * With the row `sink` this program is that other node, and listens at $BENCH_PORT. If $BENCH_TLS is set, the
 * connection is encrypted. */
#include "lists.h"
#include "timing.h"
#include <engset/tls.h>

ES_ATOMS(sink, joined, stop, members);
ES_ATOM(sink_node, "sink@127.0.0.1");

enum { ITEM_BYTES = 20 }; /* about that of an element of the list, in the external format */

static es_pid parent;
static es_pid *pids;
static void (*member_join)(void);

static void await(es_atom atom)
{
    es_receive {
        es_case(atom) {
        }
    }
}

static void member_main(void)
{
    member_join();
    es_send(parent, joined);
    await(stop);
}

static void measure_joins(const char *row, void (*join)(void))
{
    member_join = join;
    timing_begin();
    for (long i = 0; i < size; i++) {
        pids[i] = es_spawn(member_main);
        await(joined);
    }
    timing_end(row, size);
}

static void members_stop(void)
{
    for (long i = 0; i < size; i++) {
        const es_ref ref = es_monitor(pids[i]);
        es_send(pids[i], stop);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
            }
        }
    }
}

static void registry_join(void)
{
    es_must(es_registry_join(members, "key", 0));
}

static void measure_registry(void)
{
    measure_joins("registry_join", registry_join);
    while (repeats("registry_members", size)) {
        es_term list;
        es_must(es_registry_members(members, "key", &list));
        es_drop(list);
    }
    timing_begin();
    members_stop();
    timing_end("registry_exit", size);
}

static void pg_join(void)
{
    es_must(es_pg_join(es_am_pg, "key", es_self()));
}

static void measure_pg(void)
{
    measure_joins("pg_join", pg_join);
    while (repeats("pg_members", size))
        es_drop(es_pg_members(es_am_pg, "key"));
    timing_begin();
    members_stop();
    es_pg_leave(es_am_pg, "other", parent); /* returns when the exits have been handled */
    timing_end("pg_exit", size);
}

static void global_join(void)
{
    es_must(es_global_register(es_self(), es_self(), NULL));
}

static void measure_global(void)
{
    es_must(es_global_sync(TIMEOUT_MS));
    measure_joins("global_register", global_join);
    while (repeats("global_whereis", size))
        for (long i = 0; i < size; i++)
            CHECK(!es_pid_is_none(es_global_whereis(pids[i])));
    timing_begin();
    members_stop();
    es_must(es_global_unregister("other")); /* returns when the exits have been handled */
    timing_end("global_exit", size);
}

static void sink_call(es_term request)
{
    es_ask(ES_AT(sink, sink_node), request, TIMEOUT_MS, 0);
}

static void build_short_item(es_builder *builder, long i)
{
    es_build(builder, ES_TUPLE(item, i, "text"));
}

static void measure_calls(void)
{
    const es_term binary = es_keep(es_bytes(es_alloc((size_t)size), (size_t)size));
    const es_term list = list_of(size / ITEM_BYTES, build_short_item);
    while (repeats("call_binary", 1))
        sink_call(binary);
    while (repeats("call_list", 1))
        sink_call(list);
}

static void sink_serve(void)
{
    es_must(es_register(sink, es_self()));
    puts("ready");
    for (;;) {
        es_term from;
        es_receive {
            es_case_call(from, ES_ANY)
                es_reply_to(from, 0);
        }
    }
}

static void node_join(bool is_sink)
{
    const char *name = is_sink ? "sink@127.0.0.1" : "source@127.0.0.1";
    const int port = atoi(setting("BENCH_PORT"));
    const es_join_options options = {.port = is_sink ? port : 0, .peer_port = port};
    const es_tls_options tls = {.ca_file = "cert.pem", .certificate_file = "cert.pem", .key_file = "key.pem"};
    es_must(getenv("BENCH_TLS") ? es_tls_node_join(name, &options, &tls) : es_node_join(name, &options));
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    node_join(wants("sink"));
    if (wants("sink"))
        sink_serve();
    if (getenv("BENCH_OTHER_PID"))
        sink_call(es_nil()); /* connects */
    parent = es_self();
    pids = es_alloc((size_t)size * sizeof *pids);
    if (wants("registry"))
        measure_registry();
    if (wants("pg"))
        measure_pg();
    if (wants("global"))
        measure_global();
    if (wants("call"))
        measure_calls();
}
