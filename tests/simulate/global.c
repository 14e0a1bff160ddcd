/* global.c - proves that the names of a cluster are the same on all nodes, also after its network has failed.
 * */
#include <engset.h>
#include <engset/simulate.h>
#include "case.h"
#include "joined.h"
#include "quiet.h"
#include "rounds.h"
#include "term/atom.h"

ES_ATOMS(leader, net_kernel_, hello);

enum { MACHINES = 5 };

static bool allows_overlap;

/* What each machine sees: the machine of the leader, and how many other nodes are connected. */
struct world {
    struct {
        int leader, nodes;
    } seen[MACHINES];
};

/* Wants to be the leader, and gives up when another process is. */
static void candidate(es_term unused)
{
    (void)unused;
    while (es_global_register(leader, es_self(), NULL) != ES_OK)
        es_sleep(1000);
    while (es_pid_equal(es_global_whereis(leader), es_self()))
        es_sleep(1000);
}

static int machine_of(es_pid pid)
{
    if (es_pid_is_none(pid))
        return -1;
    return pid.node ? es_atom_text(esi_atom_of_index(pid.node))[1] - '0' : es_simulated_machine();
}

/* Connects to all others again and again, as they do. */
static void looks(void *shared)
{
    struct world *w = shared;
    int me = es_simulated_machine();
    w->seen[me].leader = -1;
    es_global_allow_overlap(allows_overlap);
    join();
    es_ref ref;
    es_spawn_monitor(&ref, candidate, leader);
    for (;;) {
        for (int i = 0; i < MACHINES; i++)
            if (i != me)
                es_send(ES_AT(net_kernel_, node_of(i)), hello);
        w->seen[me].leader = machine_of(es_global_whereis(leader));
        w->seen[me].nodes = (int)es_nodes(NULL, 0);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
                es_spawn_monitor(&ref, candidate, leader);
            es_after(500) {
            }
        }
    }
}

static bool agrees(void *shared)
{
    const struct world *w = shared;
    for (int i = 0; i < MACHINES; i++)
        if (w->seen[i].nodes != MACHINES - 1 || w->seen[i].leader < 0 ||
            w->seen[i].leader != w->seen[0].leader)
            return false;
    return true;
}

static void run_seeds(int count, es_simulation how)
{
    how.settled = agrees;
    how.settle_ms = 300000;
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)count); seed++) {
        how.seed = seed;
        int status = es_simulate_cluster(MACHINES, looks, sizeof(struct world), &how);
        if (status)
            fprintf(stderr, "seed %llu\n", (unsigned long long)seed);
        assert_int_equal(status, 0);
    }
}

TEST(test_five_nodes_agree_on_a_name)
{
    run_seeds(rounds(500), (es_simulation){.faults = ES_FAULTS_ORDER});
}

TEST(test_five_nodes_agree_after_partitions)
{
    run_seeds(rounds(2000), (es_simulation){.faults = ES_FAULTS_ORDER | ES_FAULT_PARTITION | ES_FAULT_CUT,
                                            .faults_from_ms = 1000,
                                            .faults_ms = 60000});
}

TEST(test_five_nodes_that_allow_overlap_agree_after_partitions)
{
    allows_overlap = true;
    run_seeds(rounds(1000), (es_simulation){.faults = ES_FAULTS_ORDER | ES_FAULT_PARTITION | ES_FAULT_CUT,
                                            .faults_from_ms = 1000,
                                            .faults_ms = 60000});
    allows_overlap = false;
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
