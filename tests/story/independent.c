/* independent.c - processes that share nothing pass no common lock and no common process.
 *
 * Each OPERATION() is a test. Clients with keys and servers of their own repeat it, and the test counts. It fails
 * if one mutex or rwlock is taken for a quarter of the operations, or if one process does a reduction for each
 * second one. Counts need no cores, so the node has one scheduler. They do not show spin locks and atomic
 * operations: bench/lines does.
 *
 * One more client runs first. What exists after that is common, also if the runtime starts it on demand. */
#include <engset.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "needs.h"
#include "platform/sanitize.h"
#include "proc/schedule/worker.h"

ES_ATOMS(ping, done, quit, users, topics, cache, sink, room);

enum { CLIENTS = 64, TIMES = 100, OPERATIONS = CLIENTS * TIMES, PEERS = 8, MEMBERS = 10 };
enum { LOCKS_MAX = OPERATIONS / 4, REDUCTIONS_MAX = OPERATIONS / 2 };

/* ---- counting locks; meson.build wraps these functions ---- */

enum { LOCK_SLOTS = 1 << 16 };
static struct {
    _Atomic(const void *) lock, caller;
    _Atomic(int64_t) count;
} locks[LOCK_SLOTS];
static _Atomic(bool) is_counting;

static void lock_count(const void *lock, const void *caller)
{
    if (!esi_worker_self()) /* the watchdog takes a lock at each tick, so its count is one of time */
        return;
    for (size_t i = (uintptr_t)lock / 8 % LOCK_SLOTS; is_counting; i = (i + 1) % LOCK_SLOTS) {
        const void *there = NULL;
        if (atomic_compare_exchange_strong(&locks[i].lock, &there, lock) || there == lock) {
            locks[i].caller = caller;
            locks[i].count++;
            return;
        }
    }
}

#define COUNTED(function, type)                               \
    int real_##function(type *) __asm__("__real_" #function); \
    int wrap_##function(type *) __asm__("__wrap_" #function); \
    int wrap_##function(type *lock)                           \
    {                                                         \
        lock_count(lock, __builtin_return_address(0));        \
        return real_##function(lock);                         \
    }
COUNTED(pthread_mutex_lock, pthread_mutex_t)
COUNTED(pthread_rwlock_rdlock, pthread_rwlock_t)
COUNTED(pthread_rwlock_wrlock, pthread_rwlock_t)

/* ---- a run ---- */

typedef struct {
    int64_t id, turn;
    es_atom name; /* no other client has it */
    es_atom peer;
    es_pid server;
    int fds[2];
} client;

struct operation {
    void (*prepare_node)(void);       /* may be NULL, as may the next */
    void (*prepare_client)(client *); /* in the client's process */
    void (*run)(client *);
    bool has_peers;
    bool takes_stack; /* all clients at once, from the cache of the scheduler */
};

static const struct operation *operation;
static es_pid test;

/* The lock and the process with the highest counts. */
static struct {
    int64_t locks, reductions;
    char caller[32], process[64];
} busiest;

static void client_main(client *c)
{
    char name[32];
    es_must(es_atom_make(name, (size_t)snprintf(name, sizeof name, "client%d", (int)c->id), &c->name));
    if (operation->prepare_client)
        operation->prepare_client(c);
    for (int times = 1;; times = TIMES) {
        for (int i = 0; i < times; i++, c->turn++)
            operation->run(c);
        es_send(test, done);
        es_receive
            es_case(go) {
            }
    }
}

static es_pid client_start(int id)
{
    static client clients[CLIENTS + 1];
    clients[id] = (client){.id = id};
    const es_pid pid = es_spawn_link(client_main, &clients[id]);
    EXPECT(got(done));
    return pid;
}

static void busiest_note_process(es_pid pid, int64_t reductions_before)
{
    es_info info;
    if (es_pid_equal(pid, test) || !es_process_info(pid, &info))
        return;
    if (info.reductions - reductions_before <= busiest.reductions)
        return;
    busiest.reductions = info.reductions - reductions_before;
    snprintf(busiest.process, sizeof busiest.process, "%s",
             info.name.w ? es_atom_text(info.name) : "without a name");
}

static void busiest_note_locks(void)
{
    extern const char program_start[] __asm__("__executable_start");
    for (size_t i = 0; i < LOCK_SLOTS; i++) {
        if (!locks[i].lock)
            continue;
        if (locks[i].count > busiest.locks) {
            busiest.locks = locks[i].count;
            snprintf(busiest.caller, sizeof busiest.caller, "%#zx",
                     (size_t)((uintptr_t)locks[i].caller - (uintptr_t)program_start));
        }
        locks[i].lock = NULL;
        locks[i].count = 0;
    }
}

static void measures(void)
{
    enum { COMMON_MAX = 1024 };
    static es_pid common[COMMON_MAX], clients[CLIENTS];
    static int64_t reductions[COMMON_MAX];
    test = es_self();
    if (operation->prepare_node)
        operation->prepare_node();
    client_start(CLIENTS);
    const int64_t common_count = es_processes(common, COMMON_MAX);
    if (!EXPECT_COMPARE(common_count, <=, COMMON_MAX))
        return;
    for (int i = 0; i < CLIENTS; i++)
        clients[i] = client_start(i);

    es_info info;
    for (int i = 0; i < common_count; i++)
        reductions[i] = es_process_info(common[i], &info) ? info.reductions : 0;
    is_counting = true;
    for (int i = 0; i < CLIENTS; i++)
        es_send(clients[i], go);
    for (int i = 0; i < CLIENTS; i++)
        EXPECT(got_within(done, patience_ms()));
    is_counting = false;
    for (int i = 0; i < common_count; i++)
        busiest_note_process(common[i], reductions[i]);
    busiest_note_locks();
}

/* ---- the server of a client, and of another node ---- */

static es_answer server_call(int64_t *calls, es_term request, es_from from)
{
    es_term key;
    (void)from;
    if (es_match(request, ES_TUPLE(users, &key)))
        es_must(es_registry_register(users, key));
    if (es_match(request, ES_TUPLE(topics, &key)))
        es_must(es_registry_join(topics, key, 0));
    return es_is(request, quit) ? es_stop_reply(es_am_normal, 0) : es_reply(++*calls);
}

static es_answer server_info(int64_t *calls, es_term ignored)
{
    (void)calls, (void)ignored;
    return es_noreply();
}

ES_SERVER(server, int64_t, .call = server_call, .cast = server_info, .info = server_info);

#define CALL(to, request) es_ask((to), (request), PATIENCE_MS, ES_ANY)

/* ---- other nodes: OS processes, each with an address of the loopback interface, and all with one port ---- */

enum { OWN_NODE = PEERS + 1 }; /* the node PEERS is that of the first client */
static char node_names[OWN_NODE + 1][40];
static int node_port, ready_pipe[2];

static void node_join(int number, bool is_hidden)
{
    const es_join_options options = {
        .cookie = "only a test", .port = node_port, .peer_port = node_port, .hidden = is_hidden};
    es_must(es_node_join(node_names[number], &options));
}

static void peer_main(void *number)
{
    es_start_opt(ES_WITH(.name = "sink"), &server, 0);
    node_join(*(int *)number, true);
    close(ready_pipe[1]);
    waits();
}

/* The socket keeps other tests from the port. */
static int nodes_choose_addresses(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    node_port = ntohs(address.sin_port);
    for (int i = 0; i <= OWN_NODE; i++)
        snprintf(node_names[i], sizeof node_names[i], "independent@127.0.65.%d", i + 1);
    return fd;
}

static void peers_start(pid_t *pids, int count)
{
    char byte;
    assert_int_equal(pipe(ready_pipe), 0);
    for (int i = 0; i < count; i++) {
        pids[i] = fork();
        assert_true(pids[i] >= 0);
        if (pids[i] == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            _exit(es_run(peer_main, &i, &(es_options){.schedulers = 1}));
        }
    }
    close(ready_pipe[1]);
    assert_int_equal(read(ready_pipe[0], &byte, 1), 0);
    close(ready_pipe[0]);
}

static void has_peer(client *c)
{
    const char *name = node_names[c->id == CLIENTS ? PEERS : c->id % PEERS];
    es_must(es_atom_make(name, strlen(name), &c->peer));
}

/* ---- the verdict ---- */

static void operation_measure(const struct operation *chosen)
{
    pid_t peers[PEERS + 1];
    const int peer_count = chosen->has_peers ? PEERS + 1 : 0;
    const int port_holder = nodes_choose_addresses();
    peers_start(peers, peer_count);
    operation = chosen;
    memset(&busiest, 0, sizeof busiest);
    story_begin(measures);
    const int status = es_run(story_first, NULL, &(es_options){.schedulers = 1});
    for (int i = 0; i < peer_count; i++) {
        kill(peers[i], SIGKILL);
        waitpid(peers[i], NULL, 0);
    }
    close(port_holder);
    story_check(status, "real node", 0);
}

static void operation_check(const struct operation *chosen)
{
    if (chosen->takes_stack && ESI_ASAN + ESI_TSAN > 0)
        skip_since("with a sanitizer, stacks are too large for a scheduler to cache one for each client");
    operation_measure(chosen);
    if (busiest.locks > LOCKS_MAX)
        fail_msg("%d operations took one lock %lld times; give %s to addr2line -fi", OPERATIONS,
                 (long long)busiest.locks, busiest.caller);
    if (busiest.reductions > REDUCTIONS_MAX)
        fail_msg("%d operations cost the process %s %lld reductions", OPERATIONS, busiest.process,
                 (long long)busiest.reductions);
}

/* The arguments after the name are fields of struct operation. The body has the client `c`. */
#define OPERATION(name, ...)                                                  \
    static void name##_run(client *c);                                        \
    TEST(name)                                                                \
    {                                                                         \
        operation_check(&(struct operation){.run = name##_run, __VA_ARGS__}); \
    }                                                                         \
    static void name##_run(client *c __attribute__((unused)))

static void starts_sink(void)
{
    es_start_opt(ES_WITH(.name = "sink"), &server, 0);
}

static void locks_and_calls_sink(client *c)
{
    static pthread_mutex_t common = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&common);
    pthread_mutex_unlock(&common);
    CALL(sink, c->id);
}

TEST(the_counts_show_a_common_lock_and_a_common_process)
{
    operation_measure(&(struct operation){.prepare_node = starts_sink, .run = locks_and_calls_sink});
    assert_true(busiest.locks >= OPERATIONS);
    assert_true(busiest.reductions >= OPERATIONS);
    assert_string_equal(busiest.process, "sink");
}

/* ---- processes ---- */

static void has_server(client *c)
{
    c->server = es_start_link(&server, 0);
}

static void has_named_server(client *c)
{
    has_server(c);
    es_must(es_register(c->name, c->server));
}

/* The end of a process looks into each table that the node has used. */
static void uses_all_tables(void)
{
    es_must(es_register(sink, es_self()));
    es_must(es_registry_register(users, "test"));
    es_must(es_table_new(&(es_table_options){.name = cache, .access = ES_TABLE_PUBLIC}, NULL));
}

static void sets_timer(void)
{
    es_send_after(PATIENCE_MS, es_self(), ping);
}

OPERATION(call, .prepare_client = has_server)
{
    CALL(c->server, ping);
}

OPERATION(call_by_name, .prepare_client = has_named_server)
{
    CALL(c->name, ping);
}

OPERATION(cast, .prepare_client = has_server)
{
    es_cast(c->server, ping);
}

OPERATION(spawn_and_end, .prepare_node = uses_all_tables)
{
    wait_for_end(es_spawn(returns));
}

OPERATION(end_of_a_process_that_has_set_a_timer, .prepare_node = uses_all_tables)
{
    wait_for_end(es_spawn(sets_timer));
}

OPERATION(start_and_stop_a_server, .prepare_node = uses_all_tables, .takes_stack = true)
{
    CALL(es_start_link(&server, 0), quit);
}

OPERATION(monitor_and_demonitor, .prepare_client = has_server)
{
    es_demonitor(es_monitor(c->server), ES_DEMONITOR_FLUSH);
}

OPERATION(set_and_cancel_a_timer, .prepare_client = has_server)
{
    es_cancel_timer(es_send_after(PATIENCE_MS, c->server, ping));
}

/* ---- groups and registries ---- */

static void has_registered_server(client *c)
{
    has_server(c);
    CALL(c->server, ES_TUPLE(users, c->id));
}

static void has_subscribers(client *c)
{
    for (int i = 0; i < MEMBERS; i++)
        CALL(es_start_link(&server, 0), ES_TUPLE(topics, c->id));
}

OPERATION(call_via, .prepare_client = has_registered_server)
{
    CALL(ES_VIA(users, c->id), ping);
}

OPERATION(registry_register_and_unregister, .prepare_node = uses_all_tables)
{
    es_must(es_registry_register(users, ES_TUPLE(c->id, c->turn)));
    es_must(es_registry_unregister(users, ES_TUPLE(c->id, c->turn)));
}

OPERATION(registry_join_and_leave, .prepare_node = uses_all_tables)
{
    es_must(es_registry_join(topics, ES_TUPLE(c->id, c->turn), 0));
    es_must(es_registry_leave(topics, ES_TUPLE(c->id, c->turn)));
}

OPERATION(registry_send, .prepare_client = has_subscribers)
{
    EXPECT_INT(es_registry_send(topics, c->id, ping), MEMBERS);
}

OPERATION(registry_members, .prepare_client = has_subscribers)
{
    es_term members = es_nil();
    es_must(es_registry_members(topics, c->id, &members));
    es_drop(members);
}

OPERATION(registry_keys_and_key_count, .prepare_client = has_registered_server)
{
    es_term keys = es_nil();
    es_must(es_registry_keys(users, c->server, &keys));
    es_drop(keys);
    EXPECT_COMPARE(es_registry_key_count(users), >, 0);
}

OPERATION(find_or_start_and_stop, .prepare_node = uses_all_tables, .takes_stack = true)
{
    es_pid pid;
    es_must(es_find_or_start(ES_VIA(room, ES_TUPLE(c->id, c->turn)), NULL, &server, 0, &pid, NULL));
    CALL(pid, quit);
}

/* ---- channels, tables, metrics, sockets, entities ---- */

static void answers_on(es_chan_out(int) out)
{
    es_must(es_chan_send(out, 1));
}

OPERATION(new_channel_for_an_answer, .prepare_node = uses_all_tables)
{
    int answer;
    es_chan(int) channel = es_chan_new(int, 0);
    es_spawn(answers_on, es_out(channel));
    es_must(es_chan_recv(channel, &answer));
    es_chan_close(es_in(channel));
}

OPERATION(table_insert_and_lookup, .prepare_node = uses_all_tables)
{
    es_must(es_table_insert(cache, c->id, c->turn));
    EXPECT(es_table_lookup(cache, c->id, ES_ANY));
}

ES_COUNTER(requests_total, "Requests.", "kind");

OPERATION(counter_add, .prepare_node = uses_all_tables)
{
    es_counter_add(requests_total("get"), 1);
}

static void has_sockets(client *c)
{
    es_must(es_stream_pair(c->fds));
}

OPERATION(write_and_read, .prepare_client = has_sockets)
{
    char byte = 0;
    EXPECT_INT(es_write(c->fds[0], &byte, 1, PATIENCE_MS), 1);
    EXPECT_INT(es_read(c->fds[1], &byte, 1, PATIENCE_MS), 1);
}

ES_ENTITIES(things, .server = &server);

static void starts_entities(void)
{
    es_start_link(&things, 0);
}

OPERATION(call_of_a_running_entity, .prepare_node = starts_entities)
{
    CALL(ES_ENTITY("things", c->id), ping);
}

OPERATION(start_of_an_entity, .prepare_node = starts_entities)
{
    CALL(ES_ENTITY("things", ES_TUPLE(c->id, c->turn)), ping);
}

/* ---- the cluster ---- */

static const char payload[200];

static void joins(void)
{
    node_join(OWN_NODE, false);
}

static void has_global_name(client *c)
{
    es_must(es_global_register(c->id, es_self(), NULL));
    es_must(es_pg_join(es_am_pg, c->id, es_self()));
}

OPERATION(global_whereis, .prepare_node = joins, .prepare_client = has_global_name)
{
    EXPECT(es_pid_equal(es_global_whereis(c->id), es_self()));
}

OPERATION(pg_members, .prepare_node = joins, .prepare_client = has_global_name)
{
    es_drop(es_pg_members(es_am_pg, c->id));
}

OPERATION(send_to_other_nodes, .prepare_node = joins, .prepare_client = has_peer, .has_peers = true)
{
    es_send(ES_AT(sink, c->peer), ES_TUPLE(ping, es_bytes(payload, sizeof payload)));
}

OPERATION(call_to_other_nodes, .prepare_node = joins, .prepare_client = has_peer, .has_peers = true)
{
    CALL(ES_AT(sink, c->peer), ES_TUPLE(ping, es_bytes(payload, sizeof payload)));
}
