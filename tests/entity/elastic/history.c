/* history.c - proves that elastic members lose no answered write, give no stale read, and apply each message
 * and alarm once, whatever fails. Machine 0 is a client. */
#include "../history/bank.h"
#include "../simulated/machines.h"
#include "cluster/store/choose.h"
#include "entity/shard/record.h"

ES_ATOMS(drain);
ES_ATOM(lists_process, "service/lists");

/* The times count from the start of the clock. */
enum {
    KEYS = 8,
    CALLS_FROM_MS = 5000,
    CALLS_UNTIL_MS = 20000,
    INTERVAL_MS = 400,
    TIMEOUT_MS = 1000,
    IDLE_MS = 1500,
    PAYMENTS = 1000,
    ACCOUNTS = 200,
};
enum disturbance { PAUSE, DRAIN, UNDRAIN, RESTART, DRAWS = 60 };

static int bank_version(void)
{
    return 1;
}

static es_store minimal_store;
static const char *mode[2]; /* a fault may kill the process that has the settings */

#define FIELDS .stored_version = 1, .shards = SHARDS, .lease_ms = LEASE_MS, .nodes = mode
ES_SERVER(list_server, list, .call = list_call, .state = ES_STATE(list));
ES_ENTITIES(lists, .server = &list_server, .idle_ms = IDLE_MS, FIELDS);
ES_ENTITIES(left, .server = &account_server, FIELDS);
ES_ENTITIES(right, .server = &account_server, FIELDS);
ES_SUPERVISOR(bank, ES_CHILDREN({.id = "left", ES_START(left)}, {.id = "right", ES_START(right)}));

/* The same service, in a store with only the five required functions, and without timelines. */
static es_entities_spec minimal_spec;
static es_behaviour minimal_lists;
static const es_behaviour *chosen_lists;

static void minimal_lists_main(es_term args)
{
    esi_entities_main(&minimal_lists, args);
}

static bool allows_overlap;

static void node_prepare(void)
{
    es_global_allow_overlap(allows_overlap);
    join();
    mode[0] = es_simulated_machine() > 0 ? ES_ELASTIC[0] : ES_ELASTIC_CLIENT[0];
}

/* As discovery would. */
static void client_connect(void)
{
    for (int machine = 1; machine < MACHINES; machine++)
        es_send(ES_AT(lists_process, node_of(machine)), es_am_ok);
}

/* A partition may outlast the faults, and a client that has restarted in it knows no member. */
static void client_keep_connecting(void)
{
    for (;; es_sleep(INTERVAL_MS))
        client_connect();
}

/* ---- histories ---- */

static void client(struct history *history)
{
    client_operate(history, (uint32_t)(es_random() % KEYS), es_random() % 2, TIMEOUT_MS);
}

static void set_drained(bool is_drained)
{
    es_term answer = es_none();
    if (es_try_call(lists_process, ES_TUPLE(drain, is_drained), TIMEOUT_MS, &answer) != ES_ETIMEOUT)
        es_drop(answer);
}

static void disturb(es_pid service)
{
    const uint64_t draw = es_random() % DRAWS;
    if (draw == PAUSE)
        machine_pause((int64_t)(es_random() % 4 + 1) * LEASE_MS * 3 / 4);
    else if (draw == RESTART)
        es_stop_process(service, es_am_shutdown, TIMEOUT_MS);
    else if (draw == DRAIN || draw == UNDRAIN)
        set_drained(draw == DRAIN);
}

/* At the end all calls have returned and all entities have stopped, so the check reads the store. */
static void history_machine(void *history)
{
    const bool is_member = es_simulated_machine() > 0;
    es_pid service = ES_NO_PID;
    es_term reason = es_none();
    node_prepare();
    while (is_member || now_ms() < CALLS_UNTIL_MS + 4 * LEASE_MS + IDLE_MS) {
        if (!es_is_alive(service) && es_try_start(NULL, chosen_lists, 0, &service, &reason) != ES_OK)
            service = ES_NO_PID;
        es_sleep((int64_t)(es_random() % INTERVAL_MS) * 2);
        if (!is_member)
            client_connect();
        if (now_ms() < CALLS_FROM_MS || now_ms() >= CALLS_UNTIL_MS)
            continue;
        if (is_member)
            disturb(service);
        if (now_ms() < CALLS_UNTIL_MS)
            es_spawn(client, (struct history *)history);
    }
    es_spawn(client_keep_connecting);
    REQUIRE_INT(client_read_all(KEYS, history), true);
}

static void check_histories(const es_behaviour *service, long seeds, uint32_t faults)
{
    chosen_lists = service;
    run_seeds(history_machine, sizeof(struct history), seeds,
              (es_simulation){.faults = faults,
                              .faults_from_ms = CALLS_FROM_MS,
                              .faults_ms = CALLS_UNTIL_MS - CALLS_FROM_MS});
}

TEST(test_histories_are_valid_under_all_faults)
{
    check_histories(&lists, rounds(400), ES_FAULTS_ALL);
}

TEST(test_histories_are_valid_if_partitions_may_overlap)
{
    allows_overlap = true;
    check_histories(&lists, rounds(400), ES_FAULTS_ALL);
    allows_overlap = false;
}

TEST(test_histories_are_valid_in_a_store_with_five_functions)
{
    check_histories(&minimal_lists, rounds(200), ES_FAULTS_ALL);
}

/* ---- messages and alarms ---- */

struct counters {
    int paid_count;
    bool is_over;
};

/* One of the three members is replaced in each lease, and every other one is killed. */
static void bank_member(const struct counters *counters)
{
    es_pid tree = es_start(&bank, 0);
    es_sleep(CALLS_FROM_MS + (int64_t)es_simulated_machine() * LEASE_MS);
    for (int round = es_simulated_machine(); !counters->is_over; round++) {
        if (round % 2)
            es_send_exit(es_whereis(esi_entities_find(es_bytes("left", 4))->process), es_am_kill);
        es_stop_process(tree, es_am_shutdown, ES_INFINITY);
        tree = es_start(&bank, 0);
        es_sleep((MACHINES - 1) * (int64_t)LEASE_MS);
    }
    es_sleep(ES_INFINITY);
}

static void bank_pay(struct counters *counters)
{
    const bool is_paid = bank_pay_at_random(ACCOUNTS, 3 * (int64_t)LEASE_MS);
    counters->paid_count += is_paid;
}

/* A message that is lost or applied twice changes the sum, and so does an alarm. */
static void bank_machine(void *shared)
{
    struct counters *counters = shared;
    int64_t sum = 0;
    node_prepare();
    if (es_simulated_machine() > 0)
        bank_member(counters);
    es_start_link(&bank, 0);
    es_sleep(LEASE_MS);
    client_connect();
    es_sleep(CALLS_FROM_MS);
    while (counters->paid_count < PAYMENTS) {
        es_spawn(bank_pay, counters);
        es_sleep(15);
    }
    counters->is_over = true;
    es_sleep(10 * (int64_t)LEASE_MS);
    REQUIRE_INT(bank_add_balances("left", &sum), ES_OK);
    REQUIRE_INT(bank_add_balances("right", &sum), ES_OK);
    REQUIRE_INT(sum, 0);
}

TEST(test_each_message_and_alarm_takes_effect_once_while_members_are_replaced)
{
    run_seeds(bank_machine, sizeof(struct counters), rounds(50), (es_simulation){0});
}

int main(void)
{
    const es_store *full = esi_simulated_store;
    minimal_store = (es_store){.is_shared = true,
                               .connections = 1,
                               .open = full->open,
                               .close = full->close,
                               .raise_fences = full->raise_fences,
                               .load = full->load,
                               .commit = full->commit};
    minimal_spec = lists_spec;
    minimal_spec.store = &minimal_store;
    minimal_lists = lists;
    minimal_lists.main = minimal_lists_main;
    minimal_lists.calls = &minimal_spec;
    return run_all_tests(NULL, NULL);
}
