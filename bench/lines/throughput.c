/* lines/throughput.c - how much more does a node do with more cores? scripts/moved-lines asks.
 *
 *     throughput --list             the loads, one a line
 *     throughput NAME SCHEDULERS    prints a number of requests, their simulated time in ns, and caches_print()
 *
 * A request computes for WORK_NS, and does one operation. The clients share no key, process or socket. Only the public
 * interface is used. */
#include <engset.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "machine.h"

ES_ATOMS(ping, done, users, topics);

enum { NS_PER_MS = 1000000, WORK_NS = 10000, WARM_UP_NS = 10 * NS_PER_MS, COUNTED_NS = 5 * NS_PER_MS };
enum { SET_UP_NS = 30 * NS_PER_MS }; /* one core accepts all clients in this time */
enum { CLIENTS_A_SCHEDULER = 4, MEMBERS = 10, PATIENCE_MS = 5000 };
enum { JOB_STEPS = 100, BURSTS = 3, CALLS_BEFORE_BURST = 2000, BURST_PAUSE_MS = 20 };

/* The variables of the machine and of the count must not be lines that move. */
#define UNCOUNTED static __attribute__((no_sanitize("thread"), noinline))

static int schedulers;
static struct {
    _Alignas(64) int64_t count;
} requests;

static void load_expect(bool is_so)
{
    if (!is_so)
        machine_fail("an operation has a wrong result");
}

UNCOUNTED void request_compute(void)
{
    machine_spend(WORK_NS);
    requests.count++;
}

UNCOUNTED _Noreturn void load_report(int64_t count, int64_t time_ns)
{
    printf("%lld %lld\n", (long long)count, (long long)time_ns);
    caches_print();
    _exit(fflush(stdout) != 0);
}

/* Runs on a core of its own. */
UNCOUNTED void *load_count(void *unused)
{
    (void)unused;
    machine_sleep(&requests, machine_now_ns + WARM_UP_NS + SET_UP_NS / schedulers);
    const int64_t before = requests.count;
    caches_begin();
    machine_sleep(&requests, machine_now_ns + COUNTED_NS);
    load_report(requests.count - before, COUNTED_NS);
}

static void wait_for(es_atom word)
{
    es_receive
        es_case(word) {
        }
}

/* ---- operations of clients in the node ---- */

struct client {
    int64_t id, turn;
    es_pid server;
};

static es_answer server_init(int *self, es_term args)
{
    es_term key;
    (void)self;
    if (es_match(args, ES_TUPLE(users, &key)))
        es_must(es_registry_register(users, key));
    if (es_match(args, ES_TUPLE(topics, &key)))
        es_must(es_registry_join(topics, key, 0));
    return es_ok();
}

static es_answer server_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    return es_reply(request);
}

static es_answer server_info(int *self, es_term message)
{
    (void)self, (void)message;
    return es_ok();
}
ES_SERVER(server, int, .init = server_init, .call = server_call, .info = server_info);
ES_ENTITIES(things, .server = &server);

static void has_server(struct client *c)
{
    c->server = es_start_link(&server, ES_TUPLE(users, c->id));
}

static void has_group(struct client *c)
{
    for (int i = 0; i < MEMBERS; i++)
        es_start_link(&server, ES_TUPLE(topics, c->id));
}

static void has_entities(struct client *c)
{
    if (c->id == 0)
        es_start_link(&things, 0);
    es_ask(ES_ENTITY("things", c->id), ping, PATIENCE_MS, ping);
}

static void call(struct client *c)
{
    es_ask(c->server, ping, PATIENCE_MS, ping);
}

static void call_via(struct client *c)
{
    es_ask(ES_VIA(users, c->id), ping, PATIENCE_MS, ping);
}

static void group_send(struct client *c)
{
    load_expect(es_registry_send(topics, c->id, ping) == MEMBERS);
}

static void register_key(struct client *c)
{
    es_must(es_registry_register(users, c->id));
    es_must(es_registry_unregister(users, c->id));
}

static void answers_on(es_chan_out(int) out)
{
    es_must(es_chan_send(out, 1));
}

static void new_channel(struct client *c)
{
    int answer;
    (void)c;
    es_chan(int) channel = es_chan_new(int, 0);
    es_spawn(answers_on, es_out(channel));
    es_must(es_chan_recv(channel, &answer));
    es_chan_close(es_in(channel));
}

static void entity_start(struct client *c)
{
    es_ask(ES_ENTITY("things", ES_TUPLE(c->id, c->turn)), ping, PATIENCE_MS, ping);
}

/* The control: the count must find a server that all clients call. */
static void has_common_server(struct client *c)
{
    static es_pid common;
    if (c->id == 0)
        common = es_start_link(&server, 0);
    c->server = common;
}

/* ---- the loads ---- */

static const struct load {
    const char *name;
    void (*start)(void);
    void (*prepare)(struct client *c),
        (*run)(struct client *c); /* for clients_start(); `prepare` may be NULL */
} * load;

static es_pid first_pid;

static void client_main(es_term id)
{
    struct client c = {0};
    load_expect(es_match(id, &c.id));
    if (load->prepare)
        load->prepare(&c);
    es_send(first_pid, done);
    wait_for(ping);
    for (;; c.turn++) {
        request_compute();
        load->run(&c);
        es_yield();
    }
}

static void clients_start(void)
{
    static es_pid pids[CLIENTS_A_SCHEDULER * MACHINE_CORES_MAX];
    for (int i = 0; i < CLIENTS_A_SCHEDULER * schedulers; i++) {
        pids[i] = es_spawn_link(client_main, i);
        wait_for(done);
    }
    for (int i = 0; i < CLIENTS_A_SCHEDULER * schedulers; i++)
        es_send(pids[i], ping);
}

static es_answer connection_packet(int *self, es_bin request)
{
    (void)self;
    request_compute();
    es_connection_write(request);
    return es_ok();
}
ES_SERVER(connection, int, .packet = connection_packet);
ES_LISTENER(door, .server = &connection, .address = "unix:" SOCKETS_PATH);

static void requests_start(void)
{
    es_start_link(&door, 0);
    sockets_start_clients(false);
}

static void connections_start(void)
{
    es_start_link(&door, 0);
    sockets_start_clients(true);
}

static void job_main(void)
{
    for (int i = 0; i < JOB_STEPS; i++)
        request_compute();
    es_send(first_pid, done);
}

/* A job for each scheduler arrives at once, on a node that has only passed messages. Only the bursts count. */
static void bursts_run(void)
{
    struct client c = {0};
    int64_t time_ns = 0;
    has_server(&c);
    for (int burst = 0; burst < BURSTS; burst++) {
        es_sleep(BURST_PAUSE_MS);
        for (int i = 0; i < CALLS_BEFORE_BURST; i++)
            call(&c);
        const int64_t begin_ns = es_now_ns();
        for (int i = 0; i < schedulers; i++)
            es_spawn(job_main);
        for (int i = 0; i < schedulers; i++)
            wait_for(done);
        time_ns += es_now_ns() - begin_ns;
    }
    load_report((int64_t)BURSTS * schedulers * JOB_STEPS, time_ns);
}

static const struct load loads[] = {
    {"call", clients_start, has_server, call},
    {"request", requests_start, NULL, NULL},
    {"connection", connections_start, NULL, NULL},
    {"call_via", clients_start, has_server, call_via},
    {"group_send", clients_start, has_group, group_send},
    {"register_key", clients_start, NULL, register_key},
    {"new_channel", clients_start, NULL, new_channel},
    {"entity_start", clients_start, has_entities, entity_start},
    {"burst", bursts_run, NULL, NULL},
    {"common_server", clients_start, has_common_server, call},
};

static void first(void *unused)
{
    first_pid = es_self();
    load->start();
    machine_start(load_count, unused);
    es_sleep(ES_INFINITY);
}

int main(int argc, char **argv)
{
    const bool is_list = argc == 2 && strcmp(argv[1], "--list") == 0;
    for (const struct load *it = loads; it < loads + sizeof loads / sizeof *loads; it++) {
        if (is_list)
            puts(it->name);
        else if (argc == 3 && strcmp(argv[1], it->name) == 0)
            load = it;
    }
    if (is_list)
        return 0;
    schedulers = load ? (int)strtol(argv[2], NULL, 10) : 0;
    if (schedulers < 1 || schedulers > 64)
        machine_fail("usage: throughput --list, or throughput NAME SCHEDULERS, with 1 to 64 schedulers");
    mallopt(M_ARENA_MAX, MACHINE_CORES_MAX); /* glibc's own limit depends on the real cores */
    es_run(first, NULL, &(es_options){.schedulers = schedulers});
    machine_fail("the node has ended before its work");
}
