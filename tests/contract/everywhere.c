/* everywhere.c - runs the conversations of pairs.h in one simulated node, and between two. */
#include <engset/simulate.h>
#include "../simulate/joined.h"
#include "case.h"
#include "pairs.h"
#include "quiet.h"

ES_ATOMS(clerk);

enum { BOUND = 4 }; /* of the contract upload */

struct world {
    uint32_t sent;
    bool has_served;
};

static int machines;

static void serves(struct world *w)
{
    pairs_server();
    WANT(pair_ahead_max <= (machines == 1 ? BOUND : 3 * BOUND + 1));
    WANT(pair_ahead_max >= BOUND || !pair_delay_ms[ESI_SERVER]);
    w->has_served = true;
}

static void runs_a_machine(void *shared)
{
    struct world *w = shared;
    pair_sent = &w->sent;
    join();
    if (es_simulated_machine() == machines - 1)
        es_spawn_opt(ES_WITH(.name = "clerk"), serves, w);
    es_sleep(es_simulated_machine() == 0 ? 1000 : ES_INFINITY); /* simulated time: the server is there then */
    pairs_client(machines == 1 ? es_from_atom(clerk) : es_keep(ES_TUPLE(clerk, node_of(1))));
    es_sleep(1000);
    WANT(w->has_served);
}

/* The delays decide where two messages cross: before a relay, between the nodes, or behind the other
 * relay. */
static void assert_all_end_well(int count)
{
    static const int64_t delays_ms[] = {0, 100, 150};
    machines = count;
    for (es_simulation how = {.seed = 1}; how.seed <= 9; how.seed++) {
        pair_delay_ms[ESI_CLIENT] = delays_ms[how.seed % 3];
        pair_delay_ms[ESI_SERVER] = delays_ms[how.seed / 3 % 3];
        assert_int_equal(es_simulate_cluster(count, runs_a_machine, sizeof(struct world), &how), 0);
    }
}

CASE(races_streams_and_types_work_in_one_node, 1, "")
{
    assert_all_end_well(1);
}

CASE(races_streams_and_types_work_between_two_nodes, 1, "")
{
    assert_all_end_well(2);
}

int main(void)
{
    be_quiet();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(races_streams_and_types_work_in_one_node),
        cmocka_unit_test(races_streams_and_types_work_between_two_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
