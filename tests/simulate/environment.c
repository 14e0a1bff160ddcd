/* environment.c - proves that a simulated world does not depend on the variables of the real machine. */
#include <inttypes.h>
#include "case.h"
#include "joined.h"
#include "quiet.h"

static const char *program;

/* A machine reports a failure by its exit status. */
static void exit_on_error(es_err error)
{
    if (error != ES_OK)
        es_exit(ES_TUPLE(es_am_error, es_last_detail()));
}

static void joins_and_connects(void *shared)
{
    const int me = es_simulated_machine();
    (void)shared;
    exit_on_error(es_node_join(name_of(me), &(es_join_options){.insecure_cleartext = true}));
    exit_on_error(es_ready(true));
    es_sleep(me ? ES_INFINITY : 100);
    es_atom peer;
    es_send(ES_AT(es_am_undefined, node_of(1)), es_am_ok);
    es_sleep(1000);
    if (es_nodes(&peer, 1) != 1)
        es_exit(es_am_noconnection);
}

/* Runs the world in a new OS process, which inherits `variable`. */
static uint64_t trace_with(const char *variable)
{
    char line[256];
    setenv("TESTED_PROGRAM", program, 1);
    snprintf(line, sizeof line, "%s \"$TESTED_PROGRAM\" world </dev/null", variable);
    FILE *output = popen(line, "r");
    assert_non_null(output);
    assert_non_null(fgets(line, sizeof line, output));
    assert_int_equal(pclose(output), 0);
    return strtoull(line, NULL, 10);
}

TEST(test_an_inherited_variable_changes_no_event)
{
    static const char *const variables[] = {"ERL_EPMD_ADDRESS=127.0.0.1",
                                            "ERL_EPMD_PORT=none",
                                            "ENGSET_NODE=other@127.0.0.1",
                                            "NOTIFY_SOCKET=/dev/null/none",
                                            "ENGSET_READY_FILE=/dev/null/none",
                                            "HOME=/dev/null",
                                            "XDG_CONFIG_HOME=/dev/null",
                                            "ES_START_EPMD=1",
                                            "ES_SCHEDULERS=3"};
    const uint64_t expected = trace_with("");
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        print_message("%s\n", variables[i]);
        assert_int_equal(trace_with(variables[i]), expected);
    }
}

int main(int argc, char **argv)
{
    be_quiet();
    program = argv[0];
    if (argc > 1) {
        uint64_t trace = 0;
        const int status = es_simulate_cluster(2, joins_and_connects, 0, &(es_simulation){.trace = &trace});
        printf("%" PRIu64 "\n", trace);
        return status;
    }
    return run_all_tests(NULL, NULL);
}
