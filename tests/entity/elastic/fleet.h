/* fleet.h - operates elastic members on simulated machines. Machine 0 runs the script of a test, and the
 * others are pods.
 *
 * The includer defines `root`, the supervisor that each pod starts, and `pod_call()`, which makes one call
 * and returns whether it has succeeded. Its services have the settings of `fleet`, and `fleet_store`. That is
 * the simulated store, with outages and timelines. */
#ifndef ENTITY_ELASTIC_FLEET_H
#define ENTITY_ELASTIC_FLEET_H

#include "../../simulate/joined.h"
#include "../history/history.h"
#include "case.h"
#include "cluster/store/choose.h"
#include "cluster/store/extension.h"
#include "platform/clock.h"
#include "platform/sim.h"
#include "platform/sim/cluster.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(nodes, lease_ms, elastic, elastic_client, status, drain, held, unheld, number, moves, problem,
         membership, members, evictions, evicted);
ES_APPLICATION(fleet, .env = "#{}");

enum { PODS_MAX = 15, STEP_MS = 25, L = 2000, FOR_EVER_MS = 100000000, STATUS_BYTES = 4096 };

static struct world {
    struct pod {
        void (*task)(void);
        int64_t argument;
        int name; /* a part of its node name; negative: it has none */
        bool runs, is_ready, gets_calls, lacks_store;
        char text[STATUS_BYTES]; /* the result of a task */
    } pods[PODS_MAX + 1];
    int64_t lease_ms;
    int64_t restart_count; /* of the store */
    bool is_loaded;        /* each pod that is ready makes 20 calls per second */
    int64_t call_count, failure_count, longest_ms;
    int64_t values[16]; /* for the includer */
    struct history history;
} * w;

extern const es_behaviour root;
static bool pod_call(void);

static const char *tested; /* the service that decides whether a pod is ready */
static es_pid tree;

/* A failure ends the machine, and with it the run. */
#define REQUIRE(left, relation, right)                                                           \
    do {                                                                                         \
        const long long require_left = (left), require_right = (right);                          \
        if (!(require_left relation require_right))                                              \
            require_fail(#left " " #relation " " #right, require_left, require_right, __LINE__); \
    } while (0)

static inline ES_NORETURN void require_fail(const char *what, long long left, long long right, int line)
{
    fprintf(stderr, "machine %d, line %d, at %lld ms: not %s, but %lld and %lld\n", es_simulated_machine(),
            line, (long long)(es_now_ns() / ESI_NS_PER_MS), what, left, right);
    _Exit(1);
}

#define REQUIRE_TEXT(text, part) require_text((text), (part), __LINE__)
static inline void require_text(const char *text, const char *part, int line)
{
    if (!strstr(text, part))
        require_fail(text, 0, 0, line);
}

static inline int64_t now_ms(void)
{
    return es_now_ns() / ESI_NS_PER_MS;
}

#define WITHIN(limit_ms, condition)                                             \
    for (const int64_t within_ms = now_ms() + (limit_ms); !(condition);) {      \
        if (now_ms() > within_ms)                                               \
            require_fail(#condition " in time", now_ms(), within_ms, __LINE__); \
        es_sleep(STEP_MS);                                                      \
    }

/* ---- the store ---- */

struct link {
    void *inner;
    int64_t restart_count;
};

static inline es_err link_check(const struct link *link)
{
    if (w->pods[es_simulated_machine()].lacks_store || (link && link->restart_count != w->restart_count))
        return es_fail(ES_EBUSY, "the store is down");
    return ES_OK;
}

static inline es_err link_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                               void **out)
{
    void *inner = NULL;
    es_err error = link_check(NULL);
    if (error == ES_OK)
        error = esi_simulated_store->open(address, service, shards, deadline_ns, &inner);
    if (error != ES_OK)
        return error;
    struct link *link = es_alloc(sizeof *link);
    *link = (struct link){inner, w->restart_count};
    *out = link;
    return ES_OK;
}

static inline void link_close(void *connection)
{
    esi_simulated_store->close(((struct link *)connection)->inner);
}

#define FORWARD(function, connection, ...) \
    (link_check(connection)                \
         ?: esi_simulated_store->function(((struct link *)(connection))->inner, __VA_ARGS__))

static inline es_err link_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                                int64_t *fences)
{
    return FORWARD(raise_fences, connection, shards, count, deadline_ns, fences);
}

/* The seats must be read after the map, and a load need not be a snapshot. */
static inline es_err link_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    for (size_t i = 0; i < count; i++)
        if (rows[i].key.size == strlen("map") && memcmp(rows[i].key.data, "map", rows[i].key.size) == 0)
            REQUIRE(count, ==, 1);
    return FORWARD(load, connection, rows, count, deadline_ns);
}

static inline es_err link_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    return FORWARD(commit, connection, rows, count, deadline_ns);
}

static inline es_err link_list(void *connection, es_bin after, es_store_row *rows, size_t *count,
                               int64_t deadline_ns)
{
    return FORWARD(list, connection, after, rows, count, deadline_ns);
}

static inline int64_t link_timeline(const void *connection)
{
    return 1 + ((const struct link *)connection)->restart_count;
}

static inline es_err link_next_busy_service(void *connection, char *name, size_t size, int64_t deadline_ns)
{
    (void)connection, (void)size, (void)deadline_ns;
    name[0] = '\0';
    return ES_OK;
}

static es_store fleet_store;
static const struct esi_store_extension fleet_extension = {
    .store = &fleet_store, .timeline = link_timeline, .next_busy_service = link_next_busy_service};
static es_store fleet_store = {.is_shared = true,
                               .connections = 2,
                               .open = link_open,
                               .close = link_close,
                               .raise_fences = link_raise,
                               .load = link_load,
                               .commit = link_commit,
                               .list = link_list,
                               .esi_extension = &fleet_extension};

static inline void store_set_down(bool is_down)
{
    for (int pod = 0; pod <= PODS_MAX; pod++)
        w->pods[pod].lacks_store = is_down;
}

/* ---- tasks, which run on a pod ---- */

static inline struct pod *this_pod(void)
{
    return &w->pods[es_simulated_machine()];
}

static inline es_atom pod_name(int pod)
{
    char text[32];
    es_atom name;
    es_must(es_atom_make(
        text, (size_t)snprintf(text, sizeof text, "n%d@10.0.0.%d", w->pods[pod].name, pod + 1), &name));
    return name;
}

static inline void joins(void)
{
    const es_join_options options = {
        .cookie = "secret", .insecure_cleartext = true, .port = 4370, .peer_port = 4370};
    if (this_pod()->name >= 0)
        WITHIN(FOR_EVER_MS, es_node_join(es_atom_text(pod_name(es_simulated_machine())), &options) == ES_OK);
}

/* Returns whether the tree has started, and otherwise writes the reason. */
static inline bool start_in_mode(es_literal mode)
{
    es_term reason = es_none();
    es_must(es_application_set_env("fleet", nodes, mode));
    es_must(es_application_set_env("fleet", lease_ms, w->lease_ms));
    this_pod()->runs = es_try_start(NULL, &root, 0, &tree, &reason) == ES_OK;
    this_pod()->gets_calls = this_pod()->runs;
    es_print(this_pod()->text, STATUS_BYTES, reason);
    return this_pod()->runs;
}

static inline void starts(void)
{
    joins();
    REQUIRE(start_in_mode(ES_T(elastic)), ==, true);
}

/* The argument is the pod to which it connects. */
static inline void starts_as_client(void)
{
    joins();
    es_monitor_node(pod_name((int)this_pod()->argument), true);
    REQUIRE(start_in_mode(ES_T(elastic_client)), ==, true);
}

static inline void leaves(void)
{
    this_pod()->runs = this_pod()->is_ready = false;
    (void)es_node_leave(1000); /* a pod without a name has not joined */
}

/* As SIGTERM. */
static inline void stops(void)
{
    REQUIRE(es_stop_process(tree, es_am_shutdown, ES_INFINITY), ==, ES_OK);
    leaves();
}

static inline es_atom tested_process(void)
{
    char text[64];
    es_atom name;
    es_must(es_atom_make(text, (size_t)snprintf(text, sizeof text, "service/%s", tested), &name));
    return name;
}

/* As SIGKILL, where the OS process starts again. */
static inline void is_killed(void)
{
    es_send_exit(es_whereis(tested_process()), es_am_kill);
    es_send_exit(tree, es_am_kill);
    leaves();
}

/* As SIGSTOP, for the time of the argument: the clock and the other machines continue. */
static inline void pauses(void)
{
    const uint64_t until_ns = esi_clock_now_ns() + (uint64_t)(this_pod()->argument * ESI_NS_PER_MS);
    this_pod()->task = NULL;
    while (esi_clock_now_ns() < until_ns)
        esi_sim_clock_advance_to(esi_sim_turn(until_ns));
}

static inline void asks(es_literal request)
{
    es_term reply = es_none();
    REQUIRE(es_try_call(tested_process(), request, L, &reply), ==, ES_OK);
    es_print(this_pod()->text, STATUS_BYTES, reply);
    es_drop(reply);
}

static inline void reads_status(void)
{
    asks(ES_T(status));
}

static inline void drains(void)
{
    asks(ES_TUPLE(drain, (bool)this_pod()->argument));
}

/* ---- a pod ---- */

static inline void pod_make_call(void)
{
    const int64_t begin_ms = now_ms();
    w->call_count++;
    if (!pod_call()) {
        if (w->failure_count == 0 && test_seed_or(0))
            fprintf(stderr, "machine %d, at %lld ms: %s\n", es_simulated_machine(), (long long)now_ms(),
                    es_last_detail());
        w->failure_count++;
    }
    if (now_ms() - begin_ms > w->longest_ms)
        w->longest_ms = now_ms() - begin_ms;
}

static inline ES_NORETURN void pod_run(struct pod *pod)
{
    for (int64_t step = 0;; step++) {
        void (*task)(void) = pod->task;
        if (task)
            task();
        if (task && task != pauses)
            pod->task = NULL;
        if (step % 2 == 0)
            pod->is_ready = pod->runs && es_service_check(tested) == ES_OK;
        if (step % 2 == 0 && pod->is_ready && pod->gets_calls && w->is_loaded)
            es_spawn(pod_make_call);
        es_sleep(STEP_MS);
    }
}

/* ---- the script ---- */

static inline void begin_on(int pod, void (*task)(void), int64_t argument)
{
    WITHIN(FOR_EVER_MS, !w->pods[pod].task);
    w->pods[pod].argument = argument;
    w->pods[pod].task = task;
}

/* Runs a task on a pod, and returns its text. */
static inline const char *on(int pod, void (*task)(void), int64_t argument)
{
    begin_on(pod, task, argument);
    WITHIN(60000, !w->pods[pod].task);
    return w->pods[pod].text;
}

static inline void start(int pod)
{
    on(pod, starts, 0);
    WITHIN(3 * w->lease_ms, w->pods[pod].is_ready);
}

static inline void start_up_to(int last)
{
    for (int pod = 1; pod <= last; pod++)
        if (!w->pods[pod].runs)
            start(pod);
}

/* The load balancer gives the pod's own calls time to end. */
static inline void stop(int pod)
{
    w->pods[pod].gets_calls = false;
    es_sleep(L / 4);
    on(pod, stops, 0);
}

/* As a power failure: its connections stay open, and silent. */
static inline void lose(int pod)
{
    begin_on(pod, pauses, FOR_EVER_MS);
    w->pods[pod].runs = false;
}

static inline void sever(int a, int b, int64_t time_ms)
{
    esi_sim_link_cut(a, b, (uint64_t)es_deadline_in_ms(time_ms));
    esi_sim_link_cut(b, a, (uint64_t)es_deadline_in_ms(time_ms));
}

/* Returns the status of the tested service on a pod. */
static inline es_term status_of(int pod)
{
    es_term reply = es_none();
    REQUIRE(es_parse_term(on(pod, reads_status, 0), &reply), ==, ES_OK);
    return es_tuple_get(reply, 1);
}

static inline int64_t number_of(int pod, es_atom key)
{
    const es_term map = status_of(pod);
    int64_t value = -1;
    if (!es_match(map, ES_MAP(key, &value)))
        REQUIRE(es_match(map, ES_MAP(membership, ES_MAP(key, &value))), ==, true);
    return value;
}

static inline void require_no_failure(void)
{
    w->is_loaded = false;
    es_sleep(2 * (int64_t)L);
    REQUIRE(w->call_count, >, 0);
    REQUIRE(w->failure_count, ==, 0);
}

static void (*fleet_script)(void);

static inline void fleet_main(void *shared)
{
    w = shared;
    if (es_simulated_machine() > 0)
        pod_run(this_pod());
    w->lease_ms = L;
    es_sleep((int64_t)(es_random() % L));
    fleet_script();
}

static inline void fleet_play(void (*script)(void), int pod_count, long seeds)
{
    fleet_script = script;
    if (!test_seed_or(0))
        be_quiet();
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)seeds); seed++)
        if (es_simulate_cluster(pod_count + 1, fleet_main, sizeof *w, &(es_simulation){.seed = seed}) != 0)
            fail_msg("seed %llu", (unsigned long long)seed);
}

#define SCRIPT(name, pod_count)                  \
    static void name(void);                      \
    TEST(test_##name)                            \
    {                                            \
        fleet_play(name, pod_count, rounds(30)); \
    }                                            \
    static void name(void)

#endif
