/* world.c - simulated worlds for test_replay.py. The argument selects one: story, cluster or faults. */
#include <engset.h>
#include <string.h>

ES_ATOMS(question, tick, waited, aliased, boom, secret, server, plain);
ES_ATOM(other_node, "b@10.0.0.2");

typedef struct point {
    int32_t x, y;
} point;
ES_STRUCT(point, x, y);

static void serve(void)
{
    es_term from;
    for (;;)
        es_receive {
            es_case_call(from, question)
                es_reply_to(from, es_self());
            es_case(ES_ANY) {
            }
        }
}

static void vault(void)
{
    es_term from;
    es_sensitive(true);
    es_receive
        es_case_call(from, secret)
            es_reply_to(from, secret);
}

static void story(void *unused)
{
    (void)unused;
    es_trap_exit(true);
    es_pid pid = es_spawn_opt(ES_WITH(.label = "<b>&\"x\";#\n\033\xff", .link = true), serve);
    es_send(pid, ES_TUPLE(plain, es_bytes("</text><script>", 15)));
    es_drop(es_call(pid, question, ES_INFINITY));
    (void)!es_send_wait(pid, waited, ES_INFINITY);
    es_give(pid, es_new(point));
    es_send(es_alias(ES_ALIAS_REPLY), aliased);
    es_send_after(1, pid, tick);
    es_sleep(10);
    es_unlink(pid);
    es_link(pid);
    es_monitor(pid);
    es_send_exit(pid, boom);
    es_sleep(10);
    pid = es_spawn(vault);
    es_sleep(10);
    es_drop(es_call(pid, secret, ES_INFINITY));
    es_sleep(10);
    es_send(pid, secret);
    es_exit(boom);
}

static void join(const char *name)
{
    if (es_node_join(name, &(es_join_options){.cookie = "a3f1c09e5b7d4286a3f1c09e5b7d4286",
                                              .insecure_cleartext = true}) != ES_OK)
        es_exit(es_last_detail());
}

static void machine(void *unused)
{
    (void)unused;
    join(es_simulated_machine() ? "b@10.0.0.2" : "a@10.0.0.1");
    if (es_simulated_machine()) {
        es_spawn_opt(ES_WITH(.name = "server"), serve);
        es_sleep(ES_INFINITY);
    }
    es_sleep(1000);
    es_term pid = es_call(ES_AT(server, other_node), question, 5000);
    for (int i = 0; i < 3; i++)
        (void)!es_send(pid, ES_TUPLE(plain, i));
    es_sleep(1000);
}

static void client(void)
{
    es_pid pid = es_spawn_link(serve);
    es_give(pid, es_new(point));
    es_drop(es_call(pid, question, 1000));
    es_exit(boom); /* its report reads the symbol tables, as a trace does */
}

static void faults(void *unused)
{
    (void)unused;
    join("lonely@127.0.0.1");
    for (int i = 0; i < 40; i++) {
        es_spawn(client);
        es_global_register("name", es_self(), NULL);
        es_global_unregister("name");
        es_sleep(100);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "cluster") == 0)
        return es_simulate_cluster(2, machine, 8, NULL);
    return es_simulate(argc > 1 && strcmp(argv[1], "faults") == 0 ? faults : story, NULL,
                       &(es_simulation){.faults_from_ms = 500});
}
