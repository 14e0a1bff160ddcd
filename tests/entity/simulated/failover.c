/* failover.c - accounts pay each other while their databases go back in time, and their nodes change versions. */
#include <sys/mman.h>
#include "../history/bank.h"
#include "entity/outbox/marks.h"
#include "replicas.h"

ES_ATOMS(status, problem);

/* The times count from the start of the clock. */
enum {
    CALLS_FROM_MS = 3500,
    CALLS_UNTIL_MS = 12000,
    SETTLED_BY_MS = 400000,
    INTERVAL_MS = 150,
    TIMEOUT_MS = 1000
};

static char right_address[] = "0";

ES_ENTITIES(left, .server = &account_server, .store = &replica_store, .database = "0", LISTS_FIELDS);
ES_ENTITIES(right, .server = &account_server, .store = &replica_store, .database = right_address,
            LISTS_FIELDS);

static struct scenario {
    int database_count, failover_count;
    bool has_own_store; /* without the extension; its old primary stops first */
} scenario;

static struct world {
    struct replicas replicas;
    bool is_reported, may_resume;
} * world;

/* Of all seeds of a test. */
static struct totals {
    long payments, version_changes, reports, wrong_sums;
} * totals;

/* ---- versions ---- */

static int version = 1;

static int bank_version(void)
{
    return version;
}

/* The linker lets it replace that of the library. */
uint64_t version_stamp(void) __asm__("__wrap_esi_entity_stamp");
uint64_t version_stamp(void)
{
    return (uint64_t)version;
}

/* ---- the listed machines ---- */

static void service_watch(const char *name, const char *peer)
{
    struct esi_entities *service = esi_entities_find(es_bytes(name, strlen(name)));
    es_term reply = es_none();
    es_bin text;
    const bool is_reported = es_try_call(service->process, status, TIMEOUT_MS, &reply) == ES_OK &&
                             es_match(reply, ES_TUPLE(es_am_ok, ES_MAP(problem, &text))) &&
                             memmem(text.data, text.size, "--resume", strlen("--resume"));
    es_drop(reply);
    world->is_reported |= is_reported;
    if (is_reported && world->may_resume)
        REQUIRE_INT(esi_marks_reset(service, peer) != ES_EINVAL, true);
}

static ES_NORETURN void node_run(void)
{
    enum { CHANGE_ONE_IN = 12, STEP_MS = 500 };
    version = 1 + (int)(es_random() % 2);
    for (;;) {
        const es_pid services[] = {es_start_link(&left, 0), es_start_link(&right, 0)};
        do {
            es_sleep(STEP_MS);
            service_watch("left", "right");
            service_watch("right", "left");
        } while (now_ms() < CALLS_UNTIL_MS ? now_ms() < CALLS_FROM_MS || es_random() % CHANGE_ONE_IN
                                           : version == 2);
        for (int i = 0; i < SERVICES; i++)
            es_stop_process(services[i], es_am_normal, ES_INFINITY);
        version = 3 - version;
        totals->version_changes++;
    }
}

/* ---- the client ---- */

static void client_pay(void)
{
    const bool is_paid = bank_pay_at_random(KEYS, TIMEOUT_MS);
    totals->payments += is_paid;
}

static void sleep_up_to(int64_t limit_ms)
{
    es_sleep((int64_t)(es_random() % (uint64_t)limit_ms));
}

/* A restore is a failover without a time in which both servers run. */
static void databases_fail(void)
{
    enum { PHASE_MS = 1200 };
    for (int i = 0; i < scenario.failover_count; i++) {
        const int database = (int)(es_random() % (uint64_t)scenario.database_count);
        const int old = replicas->primaries[database];
        sleep_up_to(PHASE_MS);
        database_copy(database);
        sleep_up_to(es_random() % 2 ? PHASE_MS : INTERVAL_MS);
        database_promote_copy(database);
        if (!scenario.has_own_store && es_random() % 3) {
            replicas->drops_connections = true;
            sleep_up_to(PHASE_MS);
            replicas->drops_connections = false;
        }
        server_set_running(database, old, false);
    }
}

static bool databases_have_work(void)
{
    for (int service = 0; service < SERVICES; service++) {
        const int database = service % scenario.database_count;
        for (int key = 0; key < KEYS; key++) {
            if (replicas->servers[database][replicas->primaries[database]][service].rows[key].due_ms)
                return true;
        }
    }
    return false;
}

static void client_wait(void)
{
    REQUIRE_INT(now_ms() < SETTLED_BY_MS, true);
    es_sleep(TIMEOUT_MS);
}

static int64_t client_await_sum(void)
{
    for (;;) {
        int64_t sum = 0;
        client_wait();
        if (!databases_have_work() && bank_add_balances("left", &sum) == ES_OK &&
            bank_add_balances("right", &sum) == ES_OK)
            return sum;
    }
}

static void client_run(void)
{
    es_start_link(&left, 0);
    es_start_link(&right, 0);
    es_sleep(CALLS_FROM_MS);
    const es_pid faults = es_spawn_link(databases_fail);
    while (now_ms() < CALLS_UNTIL_MS || es_is_alive(faults)) {
        es_spawn(client_pay);
        sleep_up_to(INTERVAL_MS);
    }
    es_sleep(TIMEOUT_MS);
    world->may_resume = true;
    const int64_t sum = client_await_sum();
    if (scenario.database_count == 1 || scenario.failover_count == 0) {
        REQUIRE_INT(sum, 0);
        REQUIRE_INT(world->is_reported, false);
        return;
    }
    while (sum != 0 && !world->is_reported)
        client_wait();
    totals->reports += world->is_reported;
    totals->wrong_sums += sum != 0;
    for (int i = 0; i < 4 * KEYS; i++) /* none of these is taken for a duplicate */
        client_pay();
    REQUIRE_INT(client_await_sum(), sum);
}

static void machine(void *shared)
{
    world = shared;
    replicas = &world->replicas;
    join();
    if (es_simulated_machine() > 0)
        node_run();
    client_run();
}

static void scenario_check(long seeds, struct scenario chosen)
{
    scenario = chosen;
    *totals = (struct totals){0};
    right_address[0] = chosen.database_count == 1 ? '0' : '1';
    replica_store.esi_extension = chosen.has_own_store ? NULL : &replica_extension;
    run_seeds(machine, sizeof *world, seeds,
              (es_simulation){.faults = ES_FAULTS_ORDER | ES_FAULT_DELAY,
                              .faults_from_ms = CALLS_FROM_MS,
                              .faults_ms = CALLS_UNTIL_MS - CALLS_FROM_MS});
    print_message("%ld payments, %ld changes of version, %ld wrong sums, %ld reports\n", totals->payments,
                  totals->version_changes, totals->wrong_sums, totals->reports);
    if (!test_seed_or(0))
        assert_int_not_equal(totals->payments, 0);
}

TEST(test_one_database_keeps_the_sum_also_while_its_old_primary_runs)
{
    scenario_check(rounds(900), (struct scenario){.database_count = 1, .failover_count = SERVERS - 1});
}

TEST(test_a_store_of_the_program_keeps_the_sum_if_its_old_primary_has_stopped)
{
    scenario_check(
        rounds(300),
        (struct scenario){.database_count = 1, .failover_count = SERVERS - 1, .has_own_store = true});
}

TEST(test_two_databases_report_each_wrong_sum_and_can_resume)
{
    scenario_check(rounds(700), (struct scenario){.database_count = 2, .failover_count = 1});
}

TEST(test_two_databases_that_lose_nothing_report_nothing)
{
    scenario_check(rounds(100), (struct scenario){.database_count = 2});
}

int main(void)
{
    totals = mmap(NULL, sizeof *totals, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return run_all_tests(NULL, NULL);
}
