/* restarts.c - proves that a node that loses its power and starts again is another node for the others: it
 * has a new creation. Each simulated machine is a node. */
#include <engset.h>
#include <engset/cluster.h>
#include <engset/simulate.h>
#include <sys/mman.h>
#include "case.h"
#include "joined.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(ask, for_start, server);

enum { MACHINES = 5, STARTS_MOST = 64, FAULTS_MS = 20000, SETTLE_MS = 25000 };
enum { PATIENCE_S = 120 }; /* a partition may last long after it was injected */

/* What the machines have in common. */
struct world {
    const char *wrong;    /* a literal, which has the same address in all */
    int starts[MACHINES]; /* how often each machine has started */
    int known[MACHINES];  /* the start whose server machine 0 monitors */
};

static struct world *world;
static int *restarts_seen; /* in all runs */

static bool nothing_is_wrong(void *shared)
{
    const struct world *w = shared;
    if (w->wrong)
        (void)fprintf(stderr, "%s\n", w->wrong);
    return !w->wrong;
}

/* The first process of a machine, whose pid differs from start to start in the creation alone. */
static void serves(int start)
{
    es_term from;
    int meant;
    es_trap_exit(true);
    if (es_register(server, es_self()) != ES_OK)
        abort();
    for (;;)
        es_receive {
            es_case_call(from, ask)
                es_reply_to(from, ES_TUPLE(es_self(), start));
            es_case(ES_TUPLE(for_start, &meant))
                if (meant != start)
                    world->wrong = "a process has got a message for one of an earlier start";
        }
}

/* Links to a process and monitors it. Each tells once of its end, or of the loss of the connection. */
static void wait_for_end(es_pid pid)
{
    const es_ref ref = es_monitor(pid);
    if (es_link(pid) != ES_OK)
        abort();
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, pid, ES_ANY)) {
        }
    es_receive
        es_case(ES_TUPLE(es_am_EXIT, pid, ES_ANY)) {
        }
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, ES_ANY))
            world->wrong = "a monitor has told twice";
        es_case(ES_TUPLE(es_am_EXIT, pid, ES_ANY))
            world->wrong = "a link has told twice";
        es_after(100) {
        }
    }
}

/* Follows the server of one machine through all of its starts. */
static void follows(es_term number)
{
    es_pid pids[STARTS_MOST] = {{0}}, pid;
    int machine = 0, start = 0;
    es_trap_exit(true);
    if (!es_match(number, &machine))
        abort();
    for (;; es_sleep(100)) {
        if (es_try_ask(ES_AT(server, node_of(machine)), ask, 2000, ES_TUPLE(&pid, &start)) != ES_OK)
            continue;
        for (int earlier = 1; earlier < start && pids[start].id == 0; earlier++) {
            if (pids[earlier].id == 0)
                continue;
            ++*restarts_seen;
            if (es_pid_equal(pids[earlier], pid))
                world->wrong = "a node has the creation of an earlier start";
            es_send(pids[earlier], ES_TUPLE(for_start, earlier));
            wait_for_end(pids[earlier]);
        }
        pids[start] = pid;
        world->known[machine] = start;
        wait_for_end(pid);
        world->known[machine] = 0;
    }
}

static bool knows_all(void)
{
    for (int machine = 1; machine < MACHINES; machine++)
        if (world->known[machine] != world->starts[machine])
            return false;
    return true;
}

static void follows_all(void *shared)
{
    es_pid followers[MACHINES];
    world = shared;
    const int me = es_simulated_machine(), start = ++world->starts[me];
    join();
    if (me > 0)
        serves(start);
    for (int machine = 1; machine < MACHINES; machine++)
        followers[machine] = es_spawn(follows, machine);
    es_sleep(FAULTS_MS + SETTLE_MS);
    for (int i = 0; i < PATIENCE_S && !knows_all(); i++)
        es_sleep(1000);
    if (!knows_all())
        world->wrong = "an end was not told, or a node was not reached after its start";
    for (int machine = 1; machine < MACHINES; machine++)
        es_send_exit(followers[machine], es_am_kill);
    es_sleep(1); /* .holds is checked only while this process lives */
}

TEST(test_a_node_that_starts_again_has_a_new_creation)
{
    enum { RESTARTS_LEAST = 2 };
    es_simulation how = {.faults = ES_FAULTS_ORDER | ES_FAULTS_CLUSTER,
                         .faults_from_ms = 100,
                         .faults_ms = FAULTS_MS,
                         .holds = nothing_is_wrong};
    restarts_seen = mmap(NULL, sizeof(int), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(restarts_seen != MAP_FAILED);
    /* Many seeds have no such fault. */
    for (how.seed = test_seed_or(1); how.seed <= test_seed_or((uint64_t)rounds(200)) ||
                                     (!test_seed_or(0) && *restarts_seen < RESTARTS_LEAST);
         how.seed++) {
        assert_in_range(how.seed, 1, 500);
        assert_int_equal(es_simulate_cluster(MACHINES, follows_all, sizeof(struct world), &how), 0);
    }
    assert_int_equal(munmap(restarts_seen, sizeof(int)), 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
