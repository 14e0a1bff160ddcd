/* last_messages.c - a node that stops delivers what its processes have sent, within one short deadline. */
#include "case.h"
#include "joined.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(sink, bye);

enum { BURST = 1000, LATE_MS = 1900, STOP_MAX_MS = 2600, WATCH_MS = 20000 };

struct world {
    int64_t returned_ns, left_ns;
    int count;
};

static void (*last_act)(void);
static int expected_count;

static void say_goodbye(void)
{
    es_send(ES_AT(sink, node_of(0)), bye);
}

static void receiver_main(struct world *w)
{
    es_must(es_register(sink, es_self()));
    es_must(es_monitor_nodes(true));
    for (;;)
        es_receive {
            es_case(bye)
                w->count++;
            es_case(ES_TUPLE(es_am_nodedown, ES_ANY))
                w->left_ns = es_now_ns();
            es_after(WATCH_MS)
                return;
        }
}

/* The sender has no connection until its first message. */
static void machine_main(void *shared)
{
    struct world *w = shared;
    join();
    if (es_simulated_machine() == 1) {
        es_sleep(1000);
        last_act();
        w->returned_ns = es_now_ns();
        return;
    }
    receiver_main(w);
    const int64_t stop_ms = (w->left_ns - w->returned_ns) / 1000000;
    if (w->count != expected_count || !w->left_ns || stop_ms > STOP_MAX_MS)
        es_exit(ES_TUPLE(w->count, stop_ms));
}

static void play_last_act(void (*act)(void), int count)
{
    last_act = act;
    expected_count = count;
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or(5); seed++) {
        const es_simulation how = {.seed = seed, .settle_ms = ES_INFINITY};
        assert_int_equal(es_simulate_cluster(2, machine_main, sizeof(struct world), &how), 0);
    }
}

static void sends_a_burst(void)
{
    for (int i = 0; i < BURST; i++)
        say_goodbye();
}

TEST(test_messages_that_are_sent_just_before_the_return_arrive)
{
    play_last_act(sends_a_burst, BURST);
}

static void cleans_up(es_term delay)
{
    int64_t delay_ms = 0;
    es_get_int64(delay, &delay_ms);
    es_trap_exit(true);
    es_receive
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, es_am_shutdown))
            es_sleep(delay_ms);
    say_goodbye();
}

static void leaves_two_that_clean_up(void)
{
    es_spawn(cleans_up, 0);
    es_spawn(cleans_up, LATE_MS);
    es_sleep(1);
}

TEST(test_messages_that_are_sent_during_the_cleanup_arrive)
{
    play_last_act(leaves_two_that_clean_up, 2);
}

static void leaves_one_that_is_too_late(void)
{
    es_spawn(cleans_up, LATE_MS);
    es_spawn(cleans_up, WATCH_MS / 2);
    es_sleep(1);
}

TEST(test_a_process_that_does_not_stop_costs_no_other_its_message)
{
    play_last_act(leaves_one_that_is_too_late, 1);
}

int main(void)
{
    if (!test_seed_or(0))
        be_quiet();
    return run_all_tests(NULL, NULL);
}
