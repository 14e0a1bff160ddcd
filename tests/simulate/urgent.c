/* urgent.c - proves that votes wait neither behind data nor for TCP's back-off, and that a simulated network
 * shows both delays to ordinary messages. */
#include <sys/mman.h>
#include "case.h"
#include "cluster/conn/connection_table.h"
#include "cluster/signal/send.h"
#include "cluster/signal/urgent.h"
#include "joined.h"
#include "platform/clock.h"
#include "platform/sim/cluster.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(voter, sink, hello);

enum { LEASE_MS = 2000, BEAT_MS = LEASE_MS / 4, TROUBLE_FROM_MS = 10000, FAULTS_MS = 5000 };

static struct scenario {
    bool is_ordinary; /* the votes take the main connection */
    bool has_service, has_bulk, is_throttled, has_ticks;
    uint32_t faults;
    int64_t cut_ms, after_ms; /* how long the network fails, and how long the run goes on then */
} scenario;

static struct result {
    int64_t heard_ms, gap_ms, delay_ms; /* the last vote; the longest time without one; the slowest one */
    int64_t call_ms;                    /* from the repair to the first answered call */
    int64_t started_ms, starts, nodedowns;
    bool has_copy;
} * result;

static struct {
    struct result current, final; /* `final` is from before the nodes stop */
} * shared_results;

/* A machine reports a failure by its exit status. */
static void exit_on_error(es_err error)
{
    if (error != ES_OK)
        es_exit(ES_TUPLE(es_am_error, es_last_detail()));
}

static int64_t now_ms(void)
{
    return (es_now_ns() - (int64_t)ESI_SIM_CLUSTER_START_NS) / ESI_NS_PER_MS;
}

static void raise_to(int64_t *value, int64_t other)
{
    if (other > *value)
        *value = other;
}

/* The time of an outage does not count. */
static void gap_note(void)
{
    int64_t from_ns = (int64_t)ESI_SIM_CLUSTER_START_NS + result->heard_ms * ESI_NS_PER_MS;
    raise_to(&from_ns, (int64_t)esi_sim_link_repaired_ns(0, 1));
    raise_to(&from_ns, (int64_t)esi_sim_link_repaired_ns(1, 0));
    raise_to(&result->gap_ms, (es_now_ns() - from_ns) / ESI_NS_PER_MS);
}

static es_answer copy_init(int *self, es_term args)
{
    (void)self, (void)args;
    result->starts++;
    result->started_ms = now_ms();
    return es_ok();
}
ES_SERVER(copy_server, int, .init = copy_init);
ES_SERVICE(shop, ES_START(copy_server), .lease_ms = LEASE_MS,
           .nodes = ES_NODES("n0@10.0.0.1", "n1@10.0.0.2", "n2@10.0.0.3"));

static void sends_votes(void)
{
    for (;; es_sleep(BEAT_MS))
        if (scenario.is_ordinary)
            esi_remote_send_exempt(ES_AT(voter, node_of(1)), es_lend(now_ms()));
        else
            esi_remote_send_urgent(node_of(1), voter, es_lend(now_ms()), LEASE_MS);
}

static void takes_votes(void)
{
    int64_t sent_ms;
    es_term from;
    exit_on_error(es_register(voter, es_self()));
    es_monitor_nodes(true);
    for (;;)
        es_receive {
            es_case(&sent_ms) {
                gap_note();
                raise_to(&result->delay_ms, now_ms() - sent_ms);
                result->heard_ms = now_ms();
            }
            es_case_call(from, hello)
                es_reply_to(from, hello);
            es_case(ES_TUPLE(es_am_nodedown, ES_ANY))
                result->nodedowns++;
        }
}

/* 1 MB a second to each peer. */
static void sends_bulk(void)
{
    static const char bytes[20000];
    for (;; es_sleep(20))
        for (int to = 1; to < esi_sim_machines(); to++)
            es_send(ES_AT(sink, node_of(to)), es_bytes(bytes, sizeof bytes));
}

/* The simulator may skip to a machine's next event although a process could run. On an idle machine that would
 * stall the process for seconds, which is no delay of the network. */
static void ticks_start(void)
{
    enum { TICK_MS = 100, TICKS_MS = 60000 };
    for (int64_t ms = TICK_MS; ms < TICKS_MS; ms += TICK_MS)
        es_send_after(ms, sink, hello);
}

static void trouble_begin(void)
{
    for (int from = 0; from < esi_sim_machines(); from++)
        for (int to = 0; to < esi_sim_machines(); to++) {
            if (scenario.cut_ms)
                esi_sim_link_cut(from, to, (uint64_t)(es_now_ns() + scenario.cut_ms * ESI_NS_PER_MS));
            if (scenario.is_throttled)
                esi_sim_link_throttle(from, to, 125000, UINT64_MAX);
        }
    if (scenario.has_bulk)
        es_spawn(sends_bulk);
    for (int i = 0; scenario.faults == ES_FAULT_PARTITION && i < 1000; i++)
        es_sleep(1); /* an opportunity for the fault */
}

static void call_after_repair(void)
{
    es_sleep(scenario.cut_ms);
    const int64_t from_ms = now_ms();
    while (es_try_ask(ES_AT(voter, node_of(1)), hello, ES_INFINITY, hello) != ES_OK)
        es_sleep(10);
    result->call_ms = now_ms() - from_ms;
}

/* The tick time is the default one, so that a connection outlives the outage. */
static void machine_main(void *shared)
{
    const int me = es_simulated_machine();
    (void)shared;
    exit_on_error(es_node_join(name_of(me), &(es_join_options){.insecure_cleartext = true}));
    if (scenario.has_service)
        es_start(&shop, 0);
    if (scenario.has_ticks)
        ticks_start();
    if (me > 0)
        takes_votes();
    if (!scenario.has_service)
        es_spawn(sends_votes);
    es_sleep(TROUBLE_FROM_MS);
    trouble_begin();
    if (scenario.cut_ms)
        call_after_repair();
    es_sleep(scenario.after_ms);
    gap_note();
    result->has_copy = es_service_number("shop") > 0;
    shared_results->final = *result;
}

static struct result run(uint64_t seed, struct scenario chosen)
{
    const es_simulation how = {
        .seed = seed, .faults = chosen.faults, .faults_from_ms = TROUBLE_FROM_MS, .faults_ms = FAULTS_MS};
    scenario = chosen;
    *result = (struct result){0};
    assert_int_equal(es_simulate_cluster(chosen.has_service ? 3 : 2, machine_main, 0, &how), 0);
    return shared_results->final;
}

TEST(test_votes_and_calls_go_on_soon_after_a_long_outage)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(300)); seed++) {
        struct scenario outage = {.cut_ms = 30000, .has_ticks = true, .is_ordinary = true};
        assert_in_range(run(seed, outage).call_ms, 15000, 30000);
        outage.is_ordinary = false;
        const struct result urgent = run(seed, outage);
        assert_in_range(urgent.gap_ms, 0, LEASE_MS + BEAT_MS);
        assert_in_range(urgent.call_ms, 0, 10000);
    }
}

/* After an outage of 7 to 10 s the next retransmission may be more than 6 s away. The node then closes the
 * connection, as after a long outage. */
TEST(test_a_short_outage_breaks_no_link)
{
    static const int64_t cuts_ms[] = {12000, 3000, 6000, 11000};
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(4); seed++) {
        const struct scenario outage = {.cut_ms = cuts_ms[seed % 4], .after_ms = 15000};
        assert_int_equal(run(seed, outage).nodedowns, 0);
    }
}

TEST(test_a_main_connection_that_is_only_slow_stays)
{
    const struct scenario slow = {.cut_ms = 3000, .has_bulk = true, .is_throttled = true, .after_ms = 8000};
    assert_int_equal(run(1, slow).nodedowns, 0);
}

TEST(test_votes_pass_the_data_on_a_slow_link)
{
    struct scenario slow = {.has_bulk = true, .is_throttled = true, .after_ms = 11000};
    const struct result urgent = run(1, slow);
    assert_in_range(urgent.delay_ms, 0, 50);
    assert_in_range(urgent.gap_ms, 0, 2 * BEAT_MS);
    slow.is_ordinary = true;
    assert_in_range(run(1, slow).delay_ms, 2 * LEASE_MS, 15000);
}

/* Some seed finds a longer gap between ordinary messages, and none between urgent ones. */
static void check_seeds(struct scenario urgent, int64_t gap_ms)
{
    struct scenario ordinary = urgent;
    long found = 1;
    ordinary.is_ordinary = true;
    for (; run((uint64_t)found, ordinary).gap_ms <= gap_ms; found++)
        assert_in_range(found, 1, 100);
    print_message("with the ordinary send, seed %ld fails\n", found);
    assert_in_range(run((uint64_t)found, urgent).gap_ms, 0, gap_ms);
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(200)); seed++)
        assert_in_range(run(seed, urgent).gap_ms, 0, gap_ms);
}

TEST(test_seeds_find_the_back_off)
{
    check_seeds((struct scenario){.faults = ES_FAULT_PARTITION, .after_ms = 40000}, LEASE_MS + 2 * BEAT_MS);
}

TEST(test_seeds_find_the_queue_of_data)
{
    check_seeds((struct scenario){.faults = ES_FAULT_DELAY, .has_bulk = true, .after_ms = FAULTS_MS},
                LEASE_MS);
}

TEST(test_a_service_is_back_soon_after_a_healed_network)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(500)); seed++) {
        const struct result r =
            run(seed, (struct scenario){.has_service = true, .cut_ms = 30000, .after_ms = 30000});
        assert_in_range(r.started_ms - TROUBLE_FROM_MS - 30000, 0, 4 * LEASE_MS);
    }
}

TEST(test_bulk_traffic_does_not_cost_the_lease)
{
    const struct scenario slow = {
        .has_service = true, .has_bulk = true, .is_throttled = true, .after_ms = 8000};
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(100)); seed++) {
        const struct result r = run(seed, slow);
        assert_true(r.has_copy);
        assert_int_equal(r.starts, 1);
    }
}

static es_err votes_start(void)
{
    return es_pid_is_none(es_spawn(sends_votes)) ? es_last_error() : ES_OK;
}
ES_SUPERVISOR(root, ES_CHILDREN({.id = "copy", ES_START(copy_server)}));
ES_APPLICATION(voting, .supervisor = &root, ES_PHASES({"votes", votes_start}));

static void stops_the_application(void *shared)
{
    (void)shared;
    join();
    es_sleep(es_simulated_machine() ? ES_INFINITY : BEAT_MS);
    exit_on_error(es_application_start("voting", ES_START_TEMPORARY, ES_INFINITY, NULL));
    es_sleep(LEASE_MS);
    exit_on_error(es_application_stop("voting", ES_INFINITY));
    es_sleep(BEAT_MS);
    if (!esi_conn_table_urgent(node_of(1)).is_up)
        es_exit(es_am_noconnection);
}

TEST(test_connections_outlive_the_application_that_has_caused_them)
{
    scenario = (struct scenario){0};
    assert_int_equal(es_simulate_cluster(2, stops_the_application, 0, NULL), 0);
}

int main(void)
{
    if (!test_seed_or(0))
        be_quiet();
    shared_results =
        mmap(NULL, sizeof *shared_results, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    result = &shared_results->current;
    return run_all_tests(NULL, NULL);
}
