/* everywhere.c - runs each story of pairs/ in one node, real and simulated, and between two simulated nodes.
 *
 * A new story of a conversation belongs into pairs/, unless it is of a kind that is local by nature:
 * - An endpoint is made by _new(), handed over, copied or narrowed (runtime.c, endpoints.c, breaches.c). It
 *   is a handle of memory in its node, and cannot leave it.
 * - A process misuses a pointer: an old state, the wrong side, a moved object (these files and mistakes.c).
 *   The check comes before any send. The peer sees only the exit reason, as in pairs/ending.c.
 * - A table is written by hand, a term is converted, or the log is read. No peer takes part in the result.
 * The tests of the compiler, such as races.c, run no conversation. nodes.c has what needs two nodes, and
 * conversations.c takes each step of the examples in all three settings. */
#include <engset/simulate.h>
#include "../simulate/joined.h"
#include "pairs.h"
#include "quiet.h"
#include "story.h"

ES_ATOMS(pairs);

static const struct pair *pair;

static void plays_the_pair(void)
{
    es_pid pids[2] = {0};
    es_ref monitors[2];
    bool is_right = true;
    es_spawn_opt(ES_WITH(.name = "pairs"), pair_starter);
    for (int side = 0; side < 2; side++) {
        const es_atom node = pair_machines == 2 ? node_of(side) : es_node_name();
        es_ask(ES_AT(pairs, node), ES_TUPLE(pair->name, side), PAIR_PATIENCE_MS, &pids[side]);
        monitors[side] = es_monitor(pids[side]);
    }
    for (int side = 0; side < 2; side++)
        es_send(pids[side], ES_TUPLE(go, pids[!side]));
    for (int side = 0; side < 2; side++) {
        char text[200] = "no end";
        es_term reason;
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitors[side], ES_ANY, ES_ANY, &reason))
                es_print(text, sizeof text, reason);
            es_after(2L * PAIR_PATIENCE_MS)
                break;
        }
        if (strcmp(text, pair->reasons[side]) != 0) {
            fprintf(stderr, "the %s: %s\n", side == ESI_CLIENT ? "client" : "server", text);
            is_right = false;
        }
    }
    WANT(is_right);
}

static void runs_a_machine(void *shared)
{
    pair_sent = shared;
    join();
    if (es_simulated_machine() == 1)
        es_spawn_opt(ES_WITH(.name = "pairs"), pair_starter);
    es_sleep(es_simulated_machine() == 0 ? 1000
                                         : ES_INFINITY); /* simulated time: the other node is there then */
    plays_the_pair();
}

/* The delays decide where two messages cross: before a relay, between the nodes, or behind the other
 * relay. */
static void test_a_pair(void **state)
{
    static const int64_t delays_ms[] = {0, 100, 150};
    const unsigned long seeds = ESI_TSAN ? 1 : 10; /* as play_in_ten_worlds() */
    pair = *state;
    pair_machines = 0;
    pair_delay_ms[ESI_CLIENT] = pair_delay_ms[ESI_SERVER] = 0;
    play_real(plays_the_pair);
    for (pair_machines = 1; pair_machines <= 2; pair_machines++)
        for (es_simulation how = {.seed = test_seed_or(1)}; how.seed <= test_seed_or(seeds); how.seed++) {
            pair_delay_ms[ESI_CLIENT] = delays_ms[how.seed % 3];
            pair_delay_ms[ESI_SERVER] = delays_ms[how.seed / 3 % 3];
            if (es_simulate_cluster(pair_machines, runs_a_machine, sizeof *pair_sent, &how) != 0)
                fail_msg("%d nodes, seed %lu", pair_machines, (unsigned long)how.seed);
        }
}

int main(void)
{
    static struct CMUnitTest tests[256];
    size_t count = 0;
    be_quiet();
    for (struct pair *next = pair_list; next; next = next->next) {
        assert_true(count < sizeof tests / sizeof *tests);
        tests[count++] =
            (struct CMUnitTest){.name = next->name, .test_func = test_a_pair, .initial_state = next};
    }
    return case_run_list("pairs", tests, count, NULL, NULL);
}
