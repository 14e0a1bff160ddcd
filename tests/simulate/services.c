/* services.c - proves that a cluster heals after faults in the library's own processes. The program spares
 * none of them, and has only its first processes, which no fault hits. */
#include <engset.h>
#include <engset/simulate.h>
#include "case.h"
#include "joined.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(leader, other, global_name_server);

enum { FAULTS_FROM_MS = 3000, FAULTS_MS = 10000, MEETINGS = 40 };

static void expect(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "%s\n", what);
        es_exit(what);
    }
}

/* The nodes part and meet while faults are injected, and once afterwards. */
static void parts_and_meets(void *unused)
{
    (void)unused;
    join();
    if (es_simulated_machine() > 0)
        es_sleep(ES_INFINITY);
    const es_discovery where = {.nodes = (const char *[]){name_of(1), NULL}, .pause_most_ms = 100};
    expect(es_discover(&where) == ES_OK, "no discovery");
    for (int i = 0; i < MEETINGS; i++) {
        es_sleep(500);
        es_disconnect_node(node_of(1));
    }
    es_sleep(120000);
    expect(es_nodes(NULL, 0) == 1, "the nodes stay apart");
    expect(es_global_sync(60000) == ES_OK, "the names are not exchanged");
    expect(es_global_register(leader, es_self(), &(es_global_options){.timeout_ms = 60000}) == ES_OK,
           "the names stay locked");
}

TEST(test_discovery_and_global_names_work_after_all_faults)
{
    static const uint32_t faults[] = {ES_FAULT_KILL, ES_FAULT_CRASH, ES_FAULTS_ALL};
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(6000)); seed++) {
        const es_simulation how = {.seed = seed,
                                   .faults = faults[seed % 3],
                                   .faults_from_ms = FAULTS_FROM_MS,
                                   .faults_ms = FAULTS_MS};
        if (es_simulate_cluster(2, parts_and_meets, 1, &how) != 0)
            fail_msg("seed %d", (int)seed);
    }
}

/* Machine 1 has a name before the nodes meet. Then it stops its server of names for some time. */
static void syncs_and_registers(void *unused)
{
    (void)unused;
    join();
    if (es_simulated_machine() > 0) {
        expect(es_global_register(leader, es_self(), NULL) == ES_OK, "no name");
        es_sleep(20000);
        expect(es_suspend(es_whereis(global_name_server)) == ES_OK, "not suspended");
        es_sleep(10000);
        es_resume(es_whereis(global_name_server));
        es_sleep(ES_INFINITY);
    }
    es_sleep(1000);
    const es_discovery where = {.nodes = (const char *[]){name_of(1), NULL}, .interval_ms = INT64_MAX};
    expect(es_discover(&where) == ES_OK, "no discovery");
    expect(es_global_sync(15000) == ES_OK && !es_pid_is_none(es_global_whereis(leader)),
           "the name is not known after the sync");
    es_sleep(20000);
    expect(es_global_register(other, es_self(), &(es_global_options){.timeout_ms = 1000}) == ES_ETIMEOUT,
           "no timeout");
    es_sleep(30000);
    expect(es_pid_is_none(es_global_whereis(other)), "the late registration stays");
}

TEST(test_names_are_known_after_a_sync_and_a_late_registration_is_taken_back)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(500)); seed++)
        assert_int_equal(es_simulate_cluster(2, syncs_and_registers, 1,
                                             &(es_simulation){.seed = seed, .faults = ES_FAULTS_NONE}),
                         0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
