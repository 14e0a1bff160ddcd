/* faults.c - alarms and deletions beside the faults of leases, stores, upgrades and rows. */
#include "entity/store/writer.h"
#include "wallets.h"

enum { BAD_KEY = 13 };

static int shard_of(int key)
{
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    const int64_t size = esi_entity_key_encode(es_lend(ES_T(key)), bytes);
    return (int)(esi_entity_key_hash(es_bytes(bytes, (size_t)size)) % SHARDS);
}

/* Returns the next key of the same shard. */
static int neighbour_of(int key)
{
    int next = key + 1;
    while (shard_of(next) != shard_of(key))
        next++;
    return next;
}

/* The service's process may be paused between a renewal and its note in the record. */
SIMULATED_STORY(an_alarm_rings_after_its_lease_was_renewed_late, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 1000)), ES_OK);
    struct esi_shard_lease *lease = &record_of("payers")->shards[shard_of(1)];
    lease->expires_ns = 1;
    es_sleep(2000);
    EXPECT_INT(world.ring_count, 0);
    lease->expires_ns = INT64_MAX;
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
}

/* ---- the opening of a shard ---- */

static es_err list_due_fail(void *connection, int32_t shard, const es_store_due *after, es_store_due *due,
                            size_t *count, int64_t deadline_ns)
{
    (void)connection, (void)shard, (void)after, (void)due, (void)deadline_ns;
    *count = 0;
    return es_fail(ES_ECLOSED, "the store is down");
}

SIMULATED_STORY(an_alarm_rings_although_the_store_was_down_when_its_shard_opened, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 1000)), ES_OK);
    wallets_stop();
    store.list_due = list_due_fail;
    wallets_restart();
    es_sleep(10000);
    EXPECT_INT(world.ring_count, 0);
    store.list_due = esi_simulated_store->list_due;
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
}

/* The new holder has read the times already, and would never learn of that alarm. */
SIMULATED_STORY(a_former_holder_can_set_no_alarm_when_the_shard_has_opened, "")
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    es_store_extra extra = {.has_changed = true, .data = es_bytes("late", 4), .due_ms = 1};
    es_store_row row = {.shard = shard_of(1),
                        .key = es_bytes(key, (size_t)esi_entity_key_encode(es_lend(ES_T(1)), key)),
                        .extra = &extra};
    void *connection;
    wallets_set_up();
    es_must(esi_simulated_store->open("", "payers", SHARDS, INT64_MAX, &connection));
    es_must(esi_simulated_store->migrate(connection, INT64_MAX));
    es_must(esi_simulated_store->raise_fences(connection, &row.shard, 1, INT64_MAX, &row.fence));
    wallets_restart();
    es_sleep(SETTLE_MS);
    es_must(esi_simulated_store->commit(connection, &row, 1, INT64_MAX));
    esi_simulated_store->close(connection);
    EXPECT_INT(row.result, ES_ECLOSED);
}

/* ---- the migration ---- */

static es_err load_slowly_once(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    store.load = esi_simulated_store->load;
    const es_err error = store.load(connection, rows, count, deadline_ns);
    es_sleep(1000);
    return error;
}

SIMULATED_STORY(a_load_that_the_migration_has_overtaken_does_not_undo_it, "")
{
    int other = 2;
    while (shard_of(other) == shard_of(1))
        other++;
    wallets_set_up();
    store.connections = SHARDS;
    wallets_restart();
    es_sleep(SETTLE_MS);
    store.load = load_slowly_once;
    es_cast(PAYER(other), get);
    es_sleep(100);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 2000)), ES_OK);
    es_sleep(1500);
    EXPECT(record_of("payers")->is_migrated);
}

/* ---- an upgrade ---- */

static es_err old_store_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    for (size_t i = 0; i < count; i++)
        rows[i].extra = NULL;
    return esi_simulated_store->commit(connection, rows, count, deadline_ns);
}

SIMULATED_STORY(an_upgrade_to_a_store_without_the_features_loses_no_alarm, "")
{
    static es_store old_store;
    static es_entities_spec old_spec;
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 1000)), ES_OK);
    old_store = store;
    old_store.commit = old_store_commit;
    old_store.migrate = NULL;
    old_store.list_due = NULL;
    old_spec = *record_of("payers")->spec;
    old_spec.store = &old_store;
    record_of("payers")->spec = &old_spec;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 2000)), ES_OK);
    es_sleep(2000 + SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
}

/* ---- a store that goes back ---- */

static struct primary {
    bool is_doomed; /* its standby gets none of its commits */
    bool has_failed;
    int64_t fences[SHARDS];
} primary;

static es_err primary_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                            int64_t *fences)
{
    const es_err error =
        primary.is_doomed ? ES_OK
                          : esi_simulated_store->raise_fences(connection, shards, count, deadline_ns, fences);
    for (size_t i = 0; i < count; i++) {
        if (primary.is_doomed)
            fences[i] = primary.fences[shards[i]] + 1;
        primary.fences[shards[i]] = fences[i];
    }
    return error;
}

static es_err primary_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    for (size_t i = 0; i < count; i++)
        rows[i].result = ES_OK;
    return primary.is_doomed ? ES_OK : store_commit(connection, rows, count, deadline_ns);
}

static es_err primary_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    const bool has_failed = primary.has_failed;
    primary.has_failed = false;
    return has_failed ? es_fail(ES_ECLOSED, "the primary has failed")
                      : esi_simulated_store->load(connection, rows, count, deadline_ns);
}

static void primary_start(void)
{
    wallets_set_up();
    primary = (struct primary){0};
    store.raise_fences = primary_raise;
    store.commit = primary_commit;
    store.load = primary_load;
    supervisor = es_start(&payers, 0);
}

SIMULATED_STORY(a_loss_is_noticed_also_if_the_last_write_was_a_deletion, "")
{
    const int second = neighbour_of(1), third = neighbour_of(second);
    primary_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1), ES_TUPLE(set_alarm, INT64_MAX)), ES_OK);
    es_sleep(SETTLE_MS);
    primary.is_doomed = true;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 2)), ES_OK);
    for (int i = 0; i < 2; i++) { /* without an id, a store's fence must go back by more than one */
        EXPECT_INT(DO(PAYER(second), ES_TUPLE(add, 1)), ES_OK);
        EXPECT_INT(DO(PAYER(second), forget), ES_OK);
    }
    es_sleep(SETTLE_MS);
    primary.is_doomed = false;
    primary.has_failed = true;
    EXPECT_INT(DIGITS(PAYER(third)), 0);
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYER(1)), 1);
}

SIMULATED_STORY(a_deletion_whose_answer_is_lost_is_not_taken_for_a_loss, "")
{
    const int second = neighbour_of(1);
    primary_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    EXPECT_INT(DO(PAYER(second), ES_TUPLE(set_alarm, es_wall_ms() + 100000)), ES_OK);
    world.fault = COMMIT_LOSES_ANSWER;
    EXPECT_INT(DO(PAYER(second), forget), ES_ECLOSED - 1000);
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYER(1)), 1);
    EXPECT_INT(world.init_count, 2);
}

/* ---- an operator's changes to a row ---- */

/* An empty `state` removes the row. The record beside it stays. */
static void row_replace(int key, es_bin state)
{
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    const int64_t version = stored_of("payers", ES_T(key)).version;
    es_store_extra extra = {.next_version = state.size ? version + 1 : 0};
    es_store_row row = {.shard = shard_of(key),
                        .key = es_bytes(bytes, (size_t)esi_entity_key_encode(es_lend(ES_T(key)), bytes)),
                        .state = state,
                        .version = version,
                        .extra = &extra};
    void *connection;
    es_must(esi_simulated_store->open("", "payers", SHARDS, INT64_MAX, &connection));
    es_must(esi_simulated_store->raise_fences(connection, &row.shard, 1, INT64_MAX, &row.fence));
    es_must(esi_simulated_store->commit(connection, &row, 1, INT64_MAX));
    esi_simulated_store->close(connection);
    EXPECT_INT(row.result, ES_OK);
}

static void restart_with_row(int key, es_bin state)
{
    wallets_start();
    EXPECT_INT(DO(PAYER(key), ES_TUPLE(set_alarm, es_wall_ms() + 1000)), ES_OK);
    wallets_stop();
    row_replace(key, state);
    wallets_restart();
}

SIMULATED_STORY(an_alarm_whose_entity_cannot_start_is_named_and_rings_when_its_row_is_removed, "")
{
    restart_with_row(BAD_KEY, es_bytes("damaged", 7));
    es_sleep(200000);
    EXPECT_IN(problem_of("payers"), "the entity 13 cannot be woken");
    row_replace(BAD_KEY, es_bytes("", 0));
    es_sleep(60000 + SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
    EXPECT(!stored_of("payers", ES_T(BAD_KEY)).has_extra);
    EXPECT_TEXT(problem_of("payers"), "");
}

SIMULATED_STORY(an_alarm_whose_row_was_removed_rings_once, "")
{
    restart_with_row(1, es_bytes("", 0));
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
    EXPECT(!stored_of("payers", ES_T(1)).has_extra);
}

SIMULATED_STORY(an_entity_that_cannot_start_is_not_tried_again_for_each_other_alarm, "")
{
    enum { ALARMS = 100 };
    const int key = neighbour_of(BAD_KEY);
    restart_with_row(BAD_KEY, es_bytes("damaged", 7));
    es_sleep(SETTLE_MS);
    const struct esi_store_figures *loads = &esi_writers_health(record_of("payers"))->figures[ESI_STORE_LOAD];
    const int64_t before = loads->failures;
    for (int i = 0; i < ALARMS; i++) {
        EXPECT_INT(DO(PAYER(key), ES_TUPLE(set_alarm, es_wall_ms())), ES_OK);
        es_sleep(50);
    }
    EXPECT_INT(world.ring_count, ALARMS);
    EXPECT(loads->failures - before < ALARMS / 10);
}
