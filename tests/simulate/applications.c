/* applications.c - proves that a test can run an application under all faults. */
#include <engset.h>
#include "case.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(colour, red);

enum { FAULTS_MS = 2000, STEP_MS = 50 };

ES_SERVER(till_server, int, .init = NULL);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "till", ES_START(till_server)}));
ES_APPLICATION(shop, .supervisor = &root);

static void runs_the_shop(void *unused)
{
    (void)unused;
    es_must(es_application_set_env("shop", colour, red));
    for (int ms = 0; ms < 2 * FAULTS_MS; ms += STEP_MS) {
        es_term value;
        (void)!es_application_ensure_started("shop", ES_START_TEMPORARY, ES_INFINITY, NULL);
        es_must(es_application_env("shop", colour, &value));
        es_sleep(STEP_MS);
    }
    if (!es_application_runs("shop"))
        es_exit("the application does not run after the faults");
}

CASE(no_fault_ends_the_first_process_or_loses_a_setting, rounds(10000), "")
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((unsigned long)rounds(10000)); seed++) {
        const es_simulation how = {.seed = seed, .faults = ES_FAULTS_ALL, .faults_ms = FAULTS_MS};
        assert_int_equal(es_simulate(runs_the_shop, NULL, &how), 0);
    }
}

/* The first opportunities are those of its start. */
CASE(the_controller_is_spared_before_it_runs, 1, "")
{
    static const char *const strikes[] = {"kill@1",  "kill@2",      "crash@1",
                                          "crash@2", "no_memory@1", "no_memory@2"};
    for (size_t i = 0; i < sizeof strikes / sizeof *strikes; i++) {
        assert_int_equal(setenv("ES_SIM_STRIKES", strikes[i], 1), 0);
        assert_int_equal(es_simulate(runs_the_shop, NULL, NULL), 0);
    }
    assert_int_equal(unsetenv("ES_SIM_STRIKES"), 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
