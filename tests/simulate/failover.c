/* failover.c - proves that a service on five nodes never has two copies, and has one while a majority is
 * connected. */
#include <sys/mman.h>
#include "case.h"
#include "joined.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(nodes);
ES_ATOM(global_name, "shop");

/* A connection is listed for up to 5 s after it has failed (joined.h), and a successor needs two leases. */
enum { MACHINES = 5, PREFERRED = 4, POLL_MS = 500, VACANT_MAX_MS = 9000 };

struct world {
    int64_t latest, ran_ms; /* the number of the last copy, and when a copy was last seen */
    int holder;
    bool is_broken;
    struct {
        int64_t at_ms, since_ms[MACHINES]; /* since when it is connected to each machine; 0: it is not */
        bool agrees;
    } seen[MACHINES];
};

/* Of all seeds of a test. */
static struct totals {
    int64_t boots, starts, inherited, vacant_ms;
} * totals;

static struct world *w;
static int64_t running; /* the number of this machine's copy; a power cut clears it */
static bool kills;      /* processes are killed, so connections do not suffice for a copy */

#define CHECK(condition) check((condition), #condition)
static void check(bool holds, const char *what)
{
    if (!holds)
        fprintf(stderr, "machine %d: %s\n", es_simulated_machine(), what);
    w->is_broken |= !holds;
}

/* A copy that runs beside a later one takes at least one more turn. */
static bool is_the_only_copy(void *shared)
{
    w = shared;
    CHECK(!running || running == w->latest);
    return !w->is_broken;
}

static void copy_ends(void *shared)
{
    is_the_only_copy(shared);
    running = 0;
}

static es_answer store_init(int64_t *number, es_term args)
{
    es_term state;
    (void)args;
    es_trap_exit(true);
    if (es_service_take_state("shop", &state) == ES_OK) {
        CHECK(es_match(state, w->latest));
        totals->inherited++;
    }
    if ((*number = es_service_number("shop")) < 0 || es_own(w, copy_ends) != ES_OK)
        return es_stop(es_am_shutdown);
    CHECK(!running && *number > w->latest);
    running = w->latest = *number;
    w->holder = es_simulated_machine();
    totals->starts++;
    return es_ok();
}

/* Every other copy does not stop. */
static void store_terminate(int64_t *number, es_term reason)
{
    (void)reason;
    es_service_hand_over("shop", *number);
    if (es_random() % 2)
        es_sleep(ES_INFINITY);
}
ES_SERVER(store_server, int64_t, .init = store_init, .terminate = store_terminate);

/* Machine 0 never loses its power, so it is the last. */
ES_SERVICE(shop, ES_START(store_server), .lease_ms = 2000, .settings = "settings",
           .nodes = ES_NODES("n4@10.0.0.5", "n3@10.0.0.4", "n2@10.0.0.3", "n1@10.0.0.2", "n0@10.0.0.1"));
ES_APPLICATION(settings, .env = "#{}");

/* Returns for how long the machines of `set` have all been connected to each other, without a copy. */
static int64_t vacant_ms(unsigned set, int64_t now_ms)
{
    int64_t from_ms = w->ran_ms;
    for (int i = 0; i < MACHINES; i++)
        for (int k = 0; k < MACHINES && set >> i & 1; k++) {
            if (k == i || !(set >> k & 1))
                continue;
            if (!w->seen[i].since_ms[k] || now_ms - w->seen[i].at_ms > 2 * POLL_MS)
                return 0;
            if (w->seen[i].since_ms[k] > from_ms)
                from_ms = w->seen[i].since_ms[k];
        }
    return now_ms - from_ms;
}

static void poll_cluster(int me)
{
    const es_pid pid = es_service_whereis("shop");
    w->seen[me].agrees = es_atom_equal(es_service_node("shop"), node_of(PREFERRED)) &&
                         es_pid_equal(pid, es_global_whereis(global_name));
    const int64_t now_ms = w->seen[me].at_ms = es_now_ns() / 1000000;
    if (running)
        w->ran_ms = now_ms;
    for (unsigned set = 0; set < 1U << MACHINES && me == 0 && !kills; set++)
        if (__builtin_popcount(set) > MACHINES / 2 && vacant_ms(set, now_ms) > totals->vacant_ms)
            totals->vacant_ms = vacant_ms(set, now_ms);
    CHECK(totals->vacant_ms <= VACANT_MAX_MS);
}

static void runs_the_service(void *shared)
{
    const int me = es_simulated_machine();
    es_pid service = ES_NO_PID;
    es_atom event, node;
    w = shared;
    CHECK(es_now_ns() / 1000000 - w->seen[me].at_ms >= 1000); /* a power cut lasts, whatever arrives */
    memset(&w->seen[me], 0, sizeof w->seen[me]);
    totals->boots++;
    es_monitor_nodes(true);
    join();
    for (;; poll_cluster(me)) {
        if (!es_process_info(service, &(es_info){0}))
            service = es_start(&shop, 0);
        es_receive {
            es_case(ES_TUPLE(&event, &node))
                w->seen[me].since_ms[es_atom_text(node)[1] - '0'] =
                    es_atom_equal(event, es_am_nodedown) ? 0 : es_now_ns() / 1000000;
            es_after(POLL_MS) {
            }
        }
    }
}

static bool all_find_the_preferred_node(void *shared)
{
    w = shared;
    for (int i = 0; i < MACHINES; i++)
        if (!w->seen[i].agrees)
            return false;
    return running && w->holder == PREFERRED;
}

static void run_seeds(uint64_t first, long last, uint32_t faults)
{
    es_simulation how = {.faults = faults,
                         .faults_from_ms = 1000,
                         .faults_ms = 30000,
                         .holds = is_the_only_copy,
                         .settled = all_find_the_preferred_node};
    *totals = (struct totals){0};
    kills = faults & ES_FAULT_KILL;
    for (how.seed = test_seed_or(first); how.seed <= test_seed_or((uint64_t)last); how.seed++) {
        if (es_simulate_cluster(MACHINES, runs_the_service, sizeof(struct world), &how))
            fail_msg("seed %llu", (unsigned long long)how.seed);
        totals->boots -= MACHINES;
    }
    print_message("%lld power cuts, %lld copies, %lld with a state\n", (long long)totals->boots,
                  (long long)totals->starts, (long long)totals->inherited);
    if (!kills)
        print_message("a connected majority was without a copy for at most %lld ms\n",
                      (long long)totals->vacant_ms);
}

TEST(test_one_copy_through_partitions_and_power_cuts)
{
    run_seeds(1, rounds(2000), ES_FAULTS_CLUSTER | ES_FAULT_HAND_OVER | ES_FAULT_WAKE);
}

TEST(test_one_copy_while_processes_are_killed)
{
    run_seeds(1, rounds(500), ES_FAULT_KILL | ES_FAULT_CRASH | ES_FAULT_CUT | ES_FAULT_HAND_OVER);
}

/* Machines 0 and 1 are a majority of their list, and the other three are one of the whole list. */
static void has_two_lists(void *shared)
{
    w = shared;
    join();
    if (es_simulated_machine() < 2)
        es_application_set_env("settings", nodes, ES_LIST(node_of(0), node_of(1), node_of(2)));
    const es_pid service = es_start(&shop, 0);
    es_sleep(es_simulated_machine() ? ES_INFINITY : 20000);
    CHECK(!w->latest);
    es_stop_process(service, es_am_normal, ES_INFINITY);
    es_sleep(10000);
    CHECK(w->holder == PREFERRED);
}

TEST(test_no_copy_runs_while_two_lists_have_a_majority)
{
    assert_int_equal(es_simulate_cluster(MACHINES, has_two_lists, sizeof(struct world),
                                         &(es_simulation){.holds = is_the_only_copy}),
                     0);
}

int main(void)
{
    if (!test_seed_or(0))
        be_quiet();
    totals = mmap(NULL, sizeof *totals, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return run_all_tests(NULL, NULL);
}
