/* history.c - proves that no answered write is lost and no read is stale, whatever fails. */
#include <sys/mman.h>
#include "machines.h"

ES_ATOMS(drain);
ES_ATOM(service_name, "service/lists");

/* The times count from the start of the clock. */
enum {
    KEYS = 8,
    CALLS_FROM_MS = 4000,
    CALLS_UNTIL_MS = 16000,
    INTERVAL_MS = 400,
    TIMEOUT_MS = 1000,
    IDLE_MS = 1500
};
enum disturbance { PAUSE, DRAIN, UNDRAIN, RESTART, DISTURBANCES, DRAWS = 100 };

ES_SERVER(list_server, list, .call = list_call, .state = ES_STATE(list));
ES_ENTITIES(lists, .server = &list_server, .idle_ms = IDLE_MS, LISTS_FIELDS);

/* Of all seeds of a test. */
static struct totals {
    long outcomes[OUTCOMES], disturbances[DISTURBANCES], power_cuts;
} * totals;

static void client(struct history *history)
{
    const uint32_t key = (uint32_t)(es_random() % KEYS);
    const enum outcome outcome = client_operate(history, key, es_random() % 2, TIMEOUT_MS);
    totals->outcomes[outcome]++;
}

static void set_drained(bool is_drained)
{
    es_term answer = es_none();
    if (es_try_call(service_name, ES_TUPLE(drain, is_drained), TIMEOUT_MS, &answer) != ES_ETIMEOUT)
        es_drop(answer);
}

static void disturb(es_pid service)
{
    const uint64_t draw = es_random() % DRAWS;
    if (draw >= DISTURBANCES)
        return;
    totals->disturbances[draw]++;
    if (draw == PAUSE)
        machine_pause((int64_t)(es_random() % 4 + 1) * LEASE_MS * 3 / 4);
    else if (draw == RESTART)
        es_stop_process(service, es_am_shutdown, TIMEOUT_MS);
    else
        set_drained(draw == DRAIN);
}

static void machine(void *history)
{
    const bool is_listed = es_simulated_machine() > 0;
    es_pid service = ES_NO_PID;
    totals->power_cuts += now_ms() > CALLS_FROM_MS;
    join();
    /* At the end all calls have returned, the service runs, and all entities have stopped: the check reads the
     * store. */
    while (is_listed || now_ms() < CALLS_UNTIL_MS + 3 * LEASE_MS + IDLE_MS) {
        if (!es_process_info(service, &(es_info){0}))
            service = es_start(&lists, 0);
        es_sleep((int64_t)(es_random() % INTERVAL_MS) * 2);
        if (is_listed && now_ms() >= CALLS_UNTIL_MS)
            set_drained(false); /* drains at the same moment may have left no node */
        if (now_ms() < CALLS_FROM_MS || now_ms() >= CALLS_UNTIL_MS)
            continue;
        if (is_listed)
            disturb(service);
        if (now_ms() < CALLS_UNTIL_MS)
            es_spawn(client, (struct history *)history);
    }
    REQUIRE_INT(client_read_all(KEYS, history), true);
}

static es_simulation with_faults(uint32_t faults)
{
    return (es_simulation){.faults = faults | ES_FAULTS_ORDER | ES_FAULT_DELAY | ES_FAULT_DISK | ES_FAULT_CUT,
                           .faults_from_ms = CALLS_FROM_MS,
                           .faults_ms = CALLS_UNTIL_MS - CALLS_FROM_MS};
}

static void check_histories(long seeds, uint32_t faults)
{
    *totals = (struct totals){0};
    run_seeds(machine, sizeof(struct history), seeds, with_faults(faults));
    print_message("%ld calls answered, %ld not done, %ld unknown; %ld power cuts, %ld pauses, %ld drains, "
                  "%ld restarts\n",
                  totals->outcomes[ANSWERED], totals->outcomes[NOT_DONE], totals->outcomes[UNKNOWN],
                  totals->power_cuts, totals->disturbances[PAUSE], totals->disturbances[DRAIN],
                  totals->disturbances[RESTART]);
    assert_int_not_equal(totals->outcomes[ANSWERED], 0);
}

TEST(test_histories_are_valid_while_machines_fail)
{
    check_histories(rounds(2000), ES_FAULTS_CLUSTER);
}

TEST(test_histories_are_valid_while_processes_are_killed)
{
    check_histories(rounds(2000), ES_FAULT_KILL | ES_FAULT_CRASH);
}

TEST(test_a_seed_repeats_its_run)
{
    uint64_t traces[2];
    es_simulation how = with_faults(ES_FAULTS_CLUSTER);
    for (int i = 0; i < 2; i++) {
        how.trace = &traces[i];
        run_seeds(machine, sizeof(struct history), 1, how);
    }
    assert_int_equal(traces[0], traces[1]);
}

int main(void)
{
    totals = mmap(NULL, sizeof *totals, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return run_all_tests(NULL, NULL);
}
