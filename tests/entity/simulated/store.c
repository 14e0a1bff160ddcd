/* store.c - proves that the store of a simulated world keeps the contract of engset/store.h, and has faults. */
#include <engset/simulate.h>
#include "entity/store/writer.h"
#include "expect.h"

enum { SHARDS = 4, SHARD = 3 };
#define STORE esi_simulated_store

static void *connection;

static es_store_row row_of(int64_t fence, int64_t version)
{
    return (es_store_row){.shard = SHARD,
                          .fence = fence,
                          .version = version,
                          .key = es_bytes("k", 1),
                          .state = es_bytes("state", 5)};
}

static es_err write_row(int64_t fence, int64_t version)
{
    es_store_row row = row_of(fence, version);
    const es_err error = STORE->commit(connection, &row, 1, INT64_MAX);
    return error == ES_OK ? row.result : error;
}

static int64_t stored_version(void)
{
    es_store_row row = {.shard = SHARD, .key = es_bytes("k", 1)};
    while (STORE->load(connection, &row, 1, INT64_MAX) != ES_OK)
        es_sleep(1);
    EXPECT_EQUAL(row.state, row.version ? "state" : "");
    return row.version;
}

SIMULATED_STORY(a_store_begins_empty_and_checks_each_write, "")
{
    int64_t fence = 0;
    EXPECT_INT(STORE->open("", "lists", SHARDS, INT64_MAX, &connection), ES_OK);
    EXPECT_INT(stored_version(), 0);
    EXPECT_INT(STORE->raise_fences(connection, &(int32_t){SHARD}, 1, INT64_MAX, &fence), ES_OK);
    EXPECT_INT(write_row(fence, 0), ES_OK);
    EXPECT_INT(write_row(fence, 0), ES_EEXIST);
    EXPECT_INT(write_row(fence - 1, 1), ES_ECLOSED);
    EXPECT_INT(stored_version(), 1);
    STORE->close(connection);
    EXPECT_INT(STORE->open("", "lists", SHARDS + 1, INT64_MAX, &connection), ES_EINVAL);
    EXPECT_INT(STORE->open("", "others", SHARDS, INT64_MAX, &connection), ES_OK);
    EXPECT_INT(stored_version(), 0);
    STORE->close(connection);
}

enum { KEYS = 200 };

/* The order of these keys is not that of their writes. */
static void put(int number, int64_t version, es_store_extra extra)
{
    const uint8_t key = (uint8_t)(number * 77 % KEYS);
    es_store_row row = row_of(0, version);
    row.key = es_bytes(&key, 1);
    row.extra = &extra;
    extra.due_ms *= 1 + key / 2;
    EXPECT_INT(STORE->commit(connection, &row, 1, INT64_MAX), ES_OK);
    EXPECT_INT(row.result, ES_OK);
}

SIMULATED_STORY(a_migrated_store_deletes_rows_and_lists_rows_and_times_in_order, "")
{
    es_store_extra extra = {0};
    es_store_row row = {.key = es_bytes("\0", 1), .extra = &extra};
    EXPECT_INT(STORE->open("", "lists", SHARDS, INT64_MAX, &connection), ES_OK);
    EXPECT_INT(STORE->load(connection, &row, 1, INT64_MAX), ES_OK);
    EXPECT_INT(extra.is_migrated, false);
    EXPECT_INT(STORE->migrate(connection, INT64_MAX), ES_OK);
    for (int i = 0; i < KEYS; i++)
        put(i, 0,
            (es_store_extra){.has_changed = true, .data = es_bytes("x", 1), .due_ms = 1, .next_version = 7});
    for (int i = 0; i < KEYS; i++) /* even keys lose their rows, odd ones their extras */
        put(i, 7, (es_store_extra){.has_changed = i % 2, .next_version = i % 2 ? 8 : 0});
    EXPECT_INT(STORE->load(connection, &row, 1, INT64_MAX), ES_OK);
    EXPECT_INT(extra.is_migrated, true);
    EXPECT_EQUAL(extra.data, "x");
    EXPECT_INT(row.version, 0);

    size_t count = 1;
    row.key = es_bytes("", 0);
    for (int key = 1; key <= KEYS + 1; key += 2) {
        EXPECT_INT(STORE->list(connection, row.key, &row, &count, INT64_MAX), ES_OK);
        EXPECT_INT(count ? row.key.data[0] : KEYS + 1, key);
    }
    es_store_due due = {0};
    count = 1;
    for (int key = 0; key <= KEYS; key += 2) {
        EXPECT_INT(STORE->list_due(connection, SHARD, &due, &due, &count, INT64_MAX), ES_OK);
        EXPECT_INT(count ? due.key.data[0] : KEYS, key);
    }
    count = 1;
    EXPECT_INT(STORE->list_due(connection, 0, &(es_store_due){0}, &due, &count, INT64_MAX), ES_OK);
    EXPECT_INT(count, 0);
    STORE->close(connection);
}

static int outages, lost_answers, late_commits;

static void counts_faults(void *unused)
{
    enum { WRITES = 300, LATE_MAX_MS = 20000 };
    (void)unused;
    while (STORE->open("", "lists", SHARDS, INT64_MAX, &connection) != ES_OK)
        es_sleep(1);
    for (int64_t version = 0; version < WRITES; version++) {
        if (write_row(0, version) == ES_OK)
            continue;
        outages += write_row(0, -1) == ES_EBUSY;
        const bool is_stored = stored_version() > version;
        es_sleep(LATE_MAX_MS);
        lost_answers += is_stored;
        late_commits += !is_stored && stored_version() > version;
    }
    STORE->close(connection);
}

TEST(test_a_store_is_down_loses_answers_and_commits_late)
{
    es_simulation how = {.faults = ES_FAULT_DISK, .faults_ms = ES_INFINITY};
    for (how.seed = 1; how.seed <= 10; how.seed++)
        assert_int_equal(es_simulate(counts_faults, NULL, &how), 0);
    assert_int_not_equal(outages, 0);
    assert_int_not_equal(lost_answers, 0);
    assert_int_not_equal(late_commits, 0);
}
