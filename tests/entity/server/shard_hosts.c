/* shard_hosts.c - the shards of a service start their entities apart, and keep their common limits. */
#include <engset.h>
#include "bounds.h"
#include "ending.h"
#include "entity/server/directory.h"
#include "entity/store/writer.h"
#include "expect.h"

ES_ATOMS(add, last, failed);

enum { SHARDS = 8, CALLERS = 16, CALLS = 100 };

static _Atomic(int) handled_count;

static es_answer counter_call(int64_t *self, es_term request, es_from from)
{
    (void)self, (void)from;
    handled_count++;
    return es_is(request, last) ? es_stop_reply(es_am_normal, 0) : es_reply(0);
}
ES_SERVER(counter, int64_t, .call = counter_call);
ES_ENTITIES(counters, .server = &counter, .shards = SHARDS);
ES_SUPERVISOR(root, .intensity = 100, ES_CHILDREN({.id = "counters", ES_START(counters)}));

static struct esi_entities *record_of(const char *name)
{
    return esi_entities_find(es_bytes(name, strlen(name)));
}

static void begin(void)
{
    handled_count = 0;
    es_start(&root, 0);
}

static void caller_main(es_term start)
{
    for (int i = 0; i < CALLS; i++) {
        const es_term name = ES_ENTITY("counters", ES_TUPLE(es_tuple_get(start, 1), i % 50));
        const es_err error = es_try_ask(name, i % 2 ? add : last, STORY_PATIENCE_MS, 0);
        if (error != ES_OK)
            es_send(es_tuple_get(start, 0), ES_TUPLE(failed, (int)error));
    }
    es_send(es_tuple_get(start, 0), es_am_done);
}

static void callers_start(void)
{
    for (int i = 0; i < CALLERS; i++)
        es_spawn_link(caller_main, ES_TUPLE(es_self(), i / 2));
}

static void callers_await(void)
{
    for (int i = 0; i < CALLERS; i++)
        EXPECT(got(es_am_done));
}

STORY(entities_start_and_end_while_the_host_is_suspended, "")
{
    begin();
    for (int key = 0; key < 20 * SHARDS; key++) /* all shards are open */
        es_ask(ES_ENTITY("counters", key), last, STORY_PATIENCE_MS, 0);
    handled_count = 0;
    const es_pid host = es_whereis(record_of("counters")->host);
    EXPECT_INT(es_suspend(host), ES_OK);
    callers_start();
    callers_await();
    EXPECT(!there_is(ES_TUPLE(failed, ES_ANY)));
    EXPECT_INT(handled_count, (int64_t)CALLERS * CALLS);
    EXPECT_INT(es_resume(host), ES_OK);
}

/* A shard host of the old host may still be ending. */
static bool service_is_new(es_pid old_host)
{
    const es_pid host = es_whereis(record_of("counters")->host);
    const es_pid shard_host = esi_directory_shard_host(record_of("counters")->directory, SHARDS - 1);
    es_info info;
    if (es_pid_is_none(shard_host) || es_pid_equal(host, old_host))
        return false;
    return es_process_info(shard_host, &info) && es_pid_equal(info.parent, host);
}

STORY(calls_race_with_kills_of_hosts_and_none_runs_twice, "")
{
    int unknown_count = 0;
    begin();
    struct esi_entities *service = record_of("counters");
    callers_start();
    for (int i = 0; i < 6; i++) {
        const es_pid host = es_whereis(service->host);
        const es_pid shard_host = esi_directory_shard_host(service->directory, i);
        es_send_exit(i % 2 ? host : shard_host, es_am_kill);
        EXPECT_GONE(shard_host);
        REPEAT_UNTIL(service_is_new(host), es_sleep(1));
        es_ask(ES_ENTITY("counters", -1), last, STORY_PATIENCE_MS, 0);
        handled_count--;
    }
    callers_await();
    while (there_is(ES_TUPLE(failed, ES_ANY)))
        unknown_count++;
    EXPECT_COMPARE(handled_count, <=, (int64_t)CALLERS * CALLS);
    EXPECT_COMPARE(handled_count + unknown_count, >=, (int64_t)CALLERS * CALLS);
}

STORY(a_suspended_shard_host_does_not_hold_up_the_next_start, "")
{
    begin();
    struct esi_entities *service = record_of("counters");
    const es_pid host = es_whereis(service->host);
    const es_pid shard_host = esi_directory_shard_host(service->directory, 0);
    EXPECT_INT(es_suspend(shard_host), ES_OK);
    es_send_exit(host, es_am_kill);
    EXPECT_GONE(shard_host);
    REPEAT_UNTIL(service_is_new(host), es_sleep(1));
    for (int key = 0; key < 20 * SHARDS; key++)
        es_ask(ES_ENTITY("counters", key), add, STORY_PATIENCE_MS, 0);
    REPEAT_UNTIL(service->active == INT64_C(20) * SHARDS, es_sleep(1));
}

/* ---- the limit of loads ---- */

static es_err store_open(const char *address, const char *name, int32_t shards, int64_t deadline_ns,
                         void **connection)
{
    (void)address, (void)name, (void)shards, (void)deadline_ns;
    *connection = &handled_count;
    return ES_OK;
}

static void store_close(void *connection)
{
    (void)connection;
}

static es_err store_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                          int64_t *fences)
{
    (void)connection, (void)shards, (void)deadline_ns;
    for (size_t i = 0; i < count; i++)
        fences[i] = 1;
    return ES_OK;
}

/* No key has a row, and no entity writes one. */
static es_err store_access(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    (void)connection, (void)deadline_ns;
    for (size_t i = 0; i < count; i++)
        rows[i].version = 0;
    return ES_OK;
}

static const es_store store = {.connections = 1,
                               .open = store_open,
                               .close = store_close,
                               .raise_fences = store_raise,
                               .load = store_access,
                               .commit = store_access};

typedef struct {
    int64_t number;
} row;
ES_STRUCT(row, number);

static es_answer row_cast(row *self, es_term message)
{
    (void)self, (void)message;
    handled_count++;
    return es_ok();
}
ES_SERVER(row_server, row, .cast = row_cast, .state = ES_STATE(row));
ES_ENTITIES(rows, .server = &row_server, .shards = SHARDS, .stored_version = 1, .store = &store,
            .database = "test");

static void sender_main(es_term id)
{
    for (int i = 0; i < CALLS; i++)
        EXPECT_INT(es_cast(ES_ENTITY("rows", ES_TUPLE(id, i)), add), ES_OK);
}

static void loads_meet_the_limit(void)
{
    handled_count = 0;
    es_start(&rows, 0);
    struct esi_entities *service = record_of("rows");
    const struct esi_directory *directory = service->directory;
    const es_pid writer = esi_writer_of(service, 0);
    EXPECT_INT(es_suspend(writer), ES_OK);
    for (int i = 0; i < CALLERS; i++)
        es_spawn_link(sender_main, i);
    REPEAT_UNTIL(directory->hosting.load_demand > ESI_LOADING_MAX, es_sleep(1));
    REPEAT_UNTIL(service->active >= ESI_LOADING_MAX, es_sleep(1));
    es_sleep(STORY_QUIET_MS);
    EXPECT_INT(service->active, ESI_LOADING_MAX);
    EXPECT_INT(es_resume(writer), ES_OK);
    REPEAT_UNTIL(handled_count == CALLERS * CALLS, es_sleep(1));
    REPEAT_UNTIL(directory->hosting.load_demand == 0, es_sleep(1));
}

TEST(the_shards_together_load_no_more_entities_than_the_limit_and_then_the_rest)
{
    play_real(loads_meet_the_limit);
    play_simulated(loads_meet_the_limit, 2);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
