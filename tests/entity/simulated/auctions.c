/* auctions.c - proves that the auctions of examples/auction close, pay and expire once, whatever fails. */
#include <sys/mman.h>
#include "../history/auctions.h"
#include "entity/store/writer.h"
#include "machines.h"

ES_ATOMS(pending, alarm_ms, messages, receipts);
ES_ATOM(auctions_host, "service/auctions/host");
ES_ATOM(accounts_host, "service/accounts/host");

/* The times count from the start of the clock. */
enum {
    AUCTIONS = 12,
    CALLS_FROM_MS = 3500,
    FAULTS_FROM_MS = 4000,
    FAULTS_UNTIL_MS = 16000,
    INTERVAL_MS = 200,
    OPEN_MAX_MS = 5000,
    TIMEOUT_MS = 1000,
    IDLE_MS = 1500,
    QUIET_FROM_MS = 28000, /* the faults and all deadlines are over */
    SETTLED_BY_MS = 200000
};
enum disturbance { PAUSE, RESTART, DISTURBANCES, DRAWS = 150 };

ES_ENTITIES(auctions, .server = &auction_server, .idle_ms = IDLE_MS, LISTS_FIELDS);
ES_ENTITIES(accounts, .server = &account_server, .idle_ms = IDLE_MS, LISTS_FIELDS);

/* Of all seeds of a test. */
static struct totals {
    long sales, accepted, late, disturbances[DISTURBANCES], power_cuts;
} * totals;

/* Each try to open an auction names the same deadline, so it is never opened twice. */
static void client(struct market *market)
{
    const int64_t key = (int64_t)(es_random() % AUCTIONS);
    static int64_t deadlines_ms[AUCTIONS];
    if (!deadlines_ms[key])
        deadlines_ms[key] = es_wall_ms() + TIMEOUT_MS + (int64_t)(es_random() % OPEN_MAX_MS);
    if (!market->lots[key].deadline_ms)
        market_sell(market, key, deadlines_ms[key], TIMEOUT_MS);
    if (market->lots[key].deadline_ms)
        market_bid(market, key, TIMEOUT_MS);
}

static void disturb(es_pid service)
{
    const uint64_t draw = es_random() % DRAWS;
    if (draw >= DISTURBANCES)
        return;
    totals->disturbances[draw]++;
    if (draw == PAUSE)
        machine_pause((int64_t)(es_random() % 4 + 1) * LEASE_MS * 3 / 4);
    else
        es_stop_process(service, es_am_shutdown, TIMEOUT_MS);
}

/* Reads the store itself, because a call would wake an entity whose alarm or message has been forgotten. */
static bool store_has_work(const char *service, bool counts_rows)
{
    void *connection;
    es_store_row row = {0};
    es_store_due due = {0};
    size_t count = counts_rows;
    if (esi_simulated_store->open("", service, SHARDS, INT64_MAX, &connection) != ES_OK)
        return true;
    es_err error = ES_OK;
    if (counts_rows)
        error = esi_simulated_store->list(connection, es_bytes("", 0), &row, &count, INT64_MAX);
    for (int32_t shard = 0; shard < SHARDS && error == ES_OK && count == 0; shard++) {
        count = 1;
        error = esi_simulated_store->list_due(connection, shard, &(es_store_due){0}, &due, &count, INT64_MAX);
    }
    esi_simulated_store->close(connection);
    return error != ES_OK || count > 0;
}

static void require_nothing_pending(es_atom host, int64_t key)
{
    const es_term answer = market_read(es_lend(host), es_lend(ES_TUPLE(pending, key, ES_NIL, TIMEOUT_MS)),
                                       es_lend(ES_TUPLE(ok, ES_ANY)));
    if (!es_match(answer, ES_TUPLE(ok, ES_MAP(alarm_ms, 0, messages, ES_NIL, receipts, 0)))) {
        fprintf(stderr, "%s, key %d: ", es_atom_text(host), (int)key);
        es_fprint(stderr, answer);
        fputc('\n', stderr);
        _Exit(1);
    }
    es_drop(answer);
}

static bool is_checked;

static void check(const struct market *market)
{
    const int sales = market_check(market);
    REQUIRE_INT(sales >= 0, true);
    for (int key = 0; key < AUCTIONS; key++) {
        require_nothing_pending(auctions_host, key);
        require_nothing_pending(accounts_host, key);
    }
    for (int bidder = 0; bidder < (int)market_bidders(market); bidder++)
        require_nothing_pending(accounts_host, AUCTIONS_MAX + bidder);
    totals->sales += sales;
    totals->accepted += market->accepted;
    totals->late += market->late;
    is_checked = true;
}

/* No auction opens after its deadline. */
static bool has_settled(void)
{
    if (now_ms() < QUIET_FROM_MS)
        return false;
    return !store_has_work("auctions", true) && !store_has_work("accounts", false);
}

/* A service that has crashed may take many seconds to end. So the restarts go on during the check. */
static void machine(void *shared)
{
    struct market *market = shared;
    const es_behaviour *const behaviours[] = {&auctions, &accounts};
    const bool is_listed = es_simulated_machine() > 0;
    es_pid services[] = {ES_NO_PID, ES_NO_PID};
    bool is_checking = false;
    totals->power_cuts += now_ms() > FAULTS_FROM_MS;
    market->count = AUCTIONS;
    join();
    while (!is_checked) {
        for (int i = 0; i < 2; i++)
            if (!es_process_info(services[i], &(es_info){0}))
                services[i] = es_start(behaviours[i], 0);
        if (!is_listed)
            REQUIRE_INT(now_ms() < SETTLED_BY_MS, true);
        if (!is_listed && !is_checking && has_settled())
            is_checking = !es_pid_is_none(es_spawn_link(check, market));
        es_sleep((int64_t)(es_random() % INTERVAL_MS) * 2);
        if (now_ms() < CALLS_FROM_MS || now_ms() >= FAULTS_UNTIL_MS)
            continue;
        if (is_listed && now_ms() >= FAULTS_FROM_MS)
            disturb(services[es_random() % 2]);
        else if (!is_listed)
            es_spawn(client, market);
    }
}

static void check_auctions(long seeds, uint32_t faults)
{
    *totals = (struct totals){0};
    run_seeds(
        machine, sizeof(struct market), seeds,
        (es_simulation){.faults = faults | ES_FAULTS_ORDER | ES_FAULT_DELAY | ES_FAULT_DISK | ES_FAULT_CUT,
                        .faults_from_ms = FAULTS_FROM_MS,
                        .faults_ms = FAULTS_UNTIL_MS - FAULTS_FROM_MS});
    print_message("%ld sales, %ld bids accepted, %ld late; %ld power cuts, %ld pauses, %ld restarts\n",
                  totals->sales, totals->accepted, totals->late, totals->power_cuts,
                  totals->disturbances[PAUSE], totals->disturbances[RESTART]);
    if (!test_seed_or(0))
        assert_int_not_equal(totals->sales, 0);
}

TEST(test_each_auction_pays_once_while_machines_fail)
{
    check_auctions(rounds(500), ES_FAULTS_CLUSTER);
}

TEST(test_each_auction_pays_once_with_all_faults)
{
    check_auctions(rounds(2000), ES_FAULTS_ALL);
}

int main(void)
{
    totals = mmap(NULL, sizeof *totals, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return run_all_tests(NULL, NULL);
}
