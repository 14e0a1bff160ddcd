/* callers.c - what calls of a real store leave behind, and connections that meet at one key.
 * test_failures.py gives it the address of an empty database. */
#include <engset.h>
#include "base/fail.h"
#include "ending.h"
#include "expect.h"
#include "leftovers.h"

enum { SHARDS = 4, CALLERS = 3, STACK_BYTES = 1 << 20 };

/* A build may lack either. */
#pragma weak es_sqlite_store
#pragma weak es_postgres_store

static const es_store *store;
static const char *address;

static int64_t soon(void)
{
    return es_deadline_in_ms(STORY_PATIENCE_MS);
}

static void *connection_open(const char *service)
{
    void *connection = NULL;
    if (store->open(address, service, SHARDS, soon(), &connection) != ES_OK)
        es_exit(ES_TUPLE(es_am_error, es_last_detail()));
    return connection;
}

static int64_t fence_raise(void *connection)
{
    int64_t fence = 0;
    EXPECT_INT(store->raise_fences(connection, &(int32_t){0}, 1, soon(), &fence), ES_OK);
    return fence;
}

static es_err row_write(void *connection, int64_t fence, int64_t version)
{
    es_store_row row = {
        .fence = fence, .key = es_bytes("key", 3), .state = es_bytes("state", 5), .version = version};
    const es_err error = store->commit(connection, &row, 1, soon());
    return error == ES_OK ? row.result : error;
}

static int64_t row_version(void *connection)
{
    es_store_row rows[] = {{.key = es_bytes("key", 3)}, {.key = es_bytes("none", 4)}};
    EXPECT_INT(store->load(connection, rows, 2, soon()), ES_OK);
    return rows[0].version;
}

/* Returns when all have ended. The libraries of the databases need large stacks. */
static void run_at_once(int count, void (*caller)(void))
{
    es_ref monitors[CALLERS];
    for (int i = 0; i < count; i++)
        es_spawn_opt(ES_WITH(.monitor = &monitors[i], .stack_size_bytes = STACK_BYTES), caller);
    for (int i = 0; i < count; i++) {
        es_term reason;
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitors[i], ES_ANY, ES_ANY, &reason))
                EXPECT_TERM(reason, "normal");
    }
}

/* ---- leftovers ---- */

static void *kept;

static void loads(void)
{
    EXPECT(row_version(kept) > 0);
}

static void writes(void)
{
    const int64_t fence = fence_raise(kept);
    const int64_t version = row_version(kept);
    EXPECT_INT(row_write(kept, fence, version), ES_OK);
    EXPECT_INT(row_write(kept, fence, version), ES_EEXIST);
    EXPECT_INT(row_write(kept, fence + 1, version + 1), ES_ECLOSED);
}

/* SQLite finds the lock of `kept`. PostgreSQL times out, or refuses the number of shards. */
static void opens_without_time(void)
{
    void *connection;
    EXPECT(store->open(address, "kept", SHARDS + 1, es_now_ns(), &connection) != ES_OK);
}

static void is_refused(void)
{
    void *connection;
    EXPECT_INT(store->open(address, "kept", SHARDS + 1, soon(), &connection), ES_EINVAL);
    EXPECT_INT(store->open("/dev/null", "kept", SHARDS, soon(), &connection), ES_EINVAL);
}

static void opens_without_memory(void)
{
    void *connection;
    esi_fail_after(1);
    EXPECT_INT(store->open(address, "kept", SHARDS, soon(), &connection), ES_ENOMEM);
    EXPECT(esi_fail_stop());
}

static void checks_leftovers(void)
{
    kept = connection_open("kept");
    EXPECT_LEAVES_NOTHING(writes);
    EXPECT_LEAVES_NOTHING(loads);
    EXPECT_LEAVES_NOTHING(opens_without_time);
    store->close(kept);
    EXPECT_LEAVES_NOTHING(is_refused);
}

REAL_STORY(calls_leave_nothing_before_the_close, 1, "")
{
    run_at_once(1, checks_leftovers);
}

/* It fails before it reaches the database, so the world can be simulated. */
SHORT_STORY(an_open_without_memory_leaves_nothing)
{
    EXPECT_LEAVES_NOTHING(opens_without_memory);
}

/* ---- callers that meet ---- */

static _Atomic(int) written_count;

/* A caller that gets no lock in the store's own time has done nothing: the machine is slow. */
static void creates_the_row(void)
{
    void *connection;
    const es_err error = store->open(address, "shared", SHARDS, soon(), &connection);
    if (error != ES_OK) {
        EXPECT_INT(error, ES_ETAKEN);
        return;
    }
    const es_err result = row_write(connection, 1, 0);
    if (result == ES_OK)
        written_count++;
    else if (result != ES_EBUSY && result != ES_ETAKEN)
        EXPECT_INT(result, ES_EEXIST);
    store->close(connection);
}

static void checks_a_new_key(void)
{
    void *connection = connection_open("shared");
    EXPECT_INT(fence_raise(connection), 1);
    store->close(connection);
    run_at_once(CALLERS, creates_the_row);
    EXPECT_INT(written_count, 1);
    connection = connection_open("shared");
    EXPECT_INT(row_version(connection), 1);
    store->close(connection);
}

REAL_STORY(one_of_the_connections_that_meet_at_a_new_key_writes_it, 1, "")
{
    run_at_once(1, checks_a_new_key);
}

/* SQLite's own wait polls, and gives up at the deadline. A turn is waited for. */
static void writes_without_time(void)
{
    char service[32];
    snprintf(service, sizeof service, "turns%d", written_count++);
    void *connection = connection_open(service);
    const int64_t fence = fence_raise(connection);
    for (int64_t version = 0; version < 100; version++) {
        es_store_row row = {.fence = fence, .key = es_bytes("key", 3), .version = version};
        EXPECT_INT(store->commit(connection, &row, 1, es_now_ns()), ES_OK);
    }
    store->close(connection);
}

static void opens_twice(void)
{
    void *second;
    void *first = connection_open("restarted");
    EXPECT_INT(store->open(address, "restarted", SHARDS, soon(), &second), ES_ETAKEN);
    store->close(first);
    store->close(connection_open("restarted"));
}

static void checks_turns(void)
{
    void *keeps_the_log = connection_open("idle"); /* the last close locks the whole file */
    run_at_once(CALLERS, writes_without_time);
    store->close(keeps_the_log);
}

REAL_STORY(services_take_turns_on_a_file_and_one_waits_for_its_own_earlier_connection, 1, "")
{
    if (store->is_shared)
        return;
    run_at_once(1, checks_turns);
    run_at_once(1, opens_twice);
}

int main(int argc, char **argv)
{
    if (argc != 2)
        return 2;
    address = argv[1];
    store = strstr(address, "://") ? &es_postgres_store : &es_sqlite_store;
    return run_all_tests(NULL, NULL);
}
