/* rotation.c - proves that nodes which see a new cookie at different times can dial each other, also
 * simultaneously. */
#include <engset.h>
#include <unistd.h>
#include "case.h"
#include "joined.h"
#include "quiet.h"
#include "remove_all.h"
#include "rounds.h"

ES_ATOMS(server, hello);

enum { MACHINES = 3, ROUND_MS = 20000, ROUNDS = 8 };

static char home[] = "/tmp/engset-home-XXXXXX";

static void put(const char *path, const char *text)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    if (write(fd, text, strlen(text)) < 0 || close(fd) != 0)
        abort();
}

static void serves(void)
{
    es_term from;
    for (;;)
        es_receive
            es_case_call(from, hello)
                es_reply_to(from, hello);
}

static void sleep_until_multiple(int64_t period_ms)
{
    es_sleep(period_ms - es_wall_ms() % period_ms);
}

/* Only machine 1 sees the new cookie. It has a peer with a lower name, and one with a greater name. */
static void calls_its_peer(void *failures)
{
    const int machine = es_simulated_machine();
    const es_join_options options = {.cookie_file = machine == 1 ? "cookie" : "stale",
                                     .cookie_rotation_ms = 2 * ROUNDS * ROUND_MS,
                                     .insecure_cleartext = true,
                                     .hidden = true};
    es_must(es_node_join(name_of(machine), &options));
    es_spawn_opt(ES_WITH(.name = "server"), serves);
    if (machine == 1)
        put("cookie", "the second cookie 7f3a");
    es_sleep(ROUND_MS / 2 + 1);
    for (int round = 0; round < ROUNDS; round++) {
        const es_atom peer = node_of(machine == 1 ? round % 2 * 2 : 1);
        sleep_until_multiple(ROUND_MS);
        es_sleep((int64_t)(es_random() % 8));
        if (es_try_ask(ES_AT(server, peer), hello, ROUND_MS / 4, hello) != ES_OK)
            ++*(int *)failures;
        sleep_until_multiple(ROUND_MS / 2);
        es_disconnect_node(peer);
    }
}

static bool none_has_failed(void *failures)
{
    return *(int *)failures == 0;
}

CASE(no_call_fails_while_the_nodes_have_different_files, rounds(1000), "")
{
    assert_non_null(mkdtemp(home));
    assert_int_equal(chdir(home), 0);
    put("stale", "the first cookie 03c1");
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((unsigned long)rounds(1000)); seed++) {
        const es_simulation how = {.seed = seed,
                                   .faults = ES_FAULT_HAND_OVER | ES_FAULT_SHORT_IO,
                                   .faults_ms = ROUNDS * ROUND_MS,
                                   .holds = none_has_failed};
        put("cookie", "the first cookie 03c1");
        assert_int_equal(es_simulate_cluster(MACHINES, calls_its_peer, sizeof(int), &how), 0);
    }
    assert_int_equal(chdir("/"), 0);
    assert_int_equal(remove_all(home), 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
