/* second_process.c - without a list, an OS process notices another on its database, and a lone one pays next
 * to nothing. */
#include "../history/lists.h"
#include "cluster/service/vacate.h"
#include "entity/server/directory.h"
#include "fleet.h"

ES_ATOMS(not_done);

enum { SHARDS = 4, KEY = 1, IDLE_MS = 20000 };

/* Of w->values. The fences follow them. */
enum { READS, WRITES, FAILING_RAISES, LOST_RAISES, IS_SILENT, WAITED_MS, FENCES };

static es_store watched_store;

/* As a server whose packets are dropped. */
static es_err silence_await(int64_t deadline_ns)
{
    const int64_t wait_ms = (deadline_ns - es_now_ns()) / ESI_NS_PER_MS;
    REQUIRE(wait_ms, <=, 500);
    w->values[WAITED_MS] += wait_ms;
    es_sleep(wait_ms);
    return es_fail(ES_ETIMEOUT, "the store does not respond");
}

static es_err watched_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                           void **out)
{
    if (w->values[IS_SILENT])
        return silence_await(deadline_ns);
    return link_open(address, service, shards, deadline_ns, out);
}

static es_err watched_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                            int64_t *fences)
{
    if (w->values[LOST_RAISES] > 0) {
        w->values[LOST_RAISES]--;
        return es_fail(ES_ECLOSED, "the request is lost");
    }
    const es_err error = link_raise(connection, shards, count, deadline_ns, fences);
    w->values[WRITES]++;
    for (size_t i = 0; error == ES_OK && i < count; i++)
        w->values[FENCES + shards[i]] = fences[i];
    if (w->values[FAILING_RAISES] == 0)
        return error;
    w->values[FAILING_RAISES]--;
    return es_fail(ES_ECLOSED, "the reply is lost");
}

static es_err watched_read_fences(void *connection, size_t count, int64_t deadline_ns, int64_t *fences)
{
    if (w->values[IS_SILENT])
        return silence_await(deadline_ns);
    w->values[READS]++;
    memcpy(fences, &w->values[FENCES], count * sizeof *fences);
    return link_check(connection);
}

ES_SERVER(list_server, list, .call = list_call, .state = ES_STATE(list));
ES_ENTITIES(lists, .server = &list_server, .stored_version = 1, .shards = SHARDS, .idle_ms = IDLE_MS,
            .store = &watched_store);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "lists", ES_START(lists)}));

static bool pod_call(void)
{
    return client_operate(&w->history, KEY, true, L) == ANSWERED;
}

static void starts_alone(void)
{
    REQUIRE(start_in_mode(ES_NIL), ==, true);
}

static void appends(void)
{
    REQUIRE(pod_call(), ==, true);
}

static void reads_length(void)
{
    REQUIRE(client_operate(&w->history, KEY, false, L), ==, ANSWERED);
    REQUIRE(w->history.operations[w->history.count - 1].length, ==, this_pod()->argument);
}

static void appends_to_other_keys(void)
{
    for (uint32_t key = KEY + 1; key < KEY + 40; key++)
        client_operate(&w->history, key, true, L);
}

static void begin_with_two(void)
{
    for (int pod = 1; pod <= 2; pod++) {
        on(pod, starts_alone, 0);
        on(pod, appends, 0);
    }
    on(2, stops, 0);
}

SCRIPT(the_write_of_a_second_process_is_read_at_once_and_reported_within_two_seconds, 2)
{
    begin_with_two();
    on(1, reads_length, 2);
    es_sleep(1100);
    REQUIRE_TEXT(on(1, reads_status, 0), "another OS process uses its rows");
    es_sleep(31000);
    REQUIRE_TEXT(on(1, reads_status, 0), "problem => undefined");
}

/* That write raises the fence again before the watch has read it. */
SCRIPT(a_write_to_another_key_does_not_hide_the_second_process, 2)
{
    begin_with_two();
    on(1, appends_to_other_keys, 0);
    on(1, reads_length, 2);
}

SCRIPT(a_lone_process_makes_no_write_and_reads_no_fence_without_entities, 1)
{
    on(1, starts_alone, 0);
    es_sleep(IDLE_MS);
    REQUIRE(w->values[READS], ==, 0);
    on(1, appends, 0);
    const int64_t write_count = w->values[WRITES];
    w->values[READS] = 0;
    es_sleep(10000);
    REQUIRE(w->values[READS], ==, 10);
    es_sleep(IDLE_MS);
    const int64_t read_count = w->values[READS];
    es_sleep(IDLE_MS);
    REQUIRE(w->values[READS], ==, read_count);
    REQUIRE(w->values[WRITES], ==, write_count);
}

SCRIPT(an_outage_that_only_the_watch_meets_is_no_problem, 2)
{
    on(1, starts_alone, 0);
    on(1, appends, 0);
    const int64_t write_count = w->values[WRITES];
    store_set_down(true);
    es_sleep(3000);
    REQUIRE_TEXT(on(1, reads_status, 0), "problem => undefined");
    store_set_down(false);
    es_sleep(3000);
    REQUIRE(w->values[WRITES], ==, write_count);
    on(2, starts_alone, 0);
    on(2, appends, 0);
    es_sleep(1100);
    on(1, reads_length, 2);
}

static es_pid entity;

static int64_t entity_memory_after_reads(void)
{
    es_info info = {0};
    for (int i = 0; i < 10; i++)
        REQUIRE(client_operate(&w->history, KEY, false, L), ==, ANSWERED);
    es_sleep(10);
    REQUIRE(es_process_info(entity, &info), ==, true);
    return info.memory_bytes;
}

static void finds_entity(void)
{
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    struct esi_entity_address to = {.directory = esi_entities_find(es_bytes("lists", 5))->directory,
                                    .key = es_lend(ES_T(KEY))};
    to.hash = esi_entity_key_hash(es_bytes(bytes, (size_t)esi_entity_key_encode(to.key, bytes)));
    to.shard = (int32_t)(to.hash % SHARDS);
    entity = (es_pid){.id = esi_directory_whereis(&to)};
}

static void reads_without_growth(void)
{
    const int64_t before = entity_memory_after_reads();
    REQUIRE(entity_memory_after_reads(), ==, before);
}

SCRIPT(an_entity_whose_row_is_unchanged_stays_and_does_not_grow_also_after_a_restart_of_the_store, 1)
{
    on(1, starts_alone, 0);
    on(1, appends, 0);
    on(1, finds_entity, 0);
    w->restart_count++;
    on(1, reads_without_growth, 0);
}

static void fails_to_call_pid(void)
{
    es_term reason;
    REQUIRE(es_try_call(entity, es_am_undefined, ES_INFINITY, &reason), ==, ES_ECLOSED);
    REQUIRE(es_match(reason, ES_TUPLE(not_done, ES_ANY)), ==, true);
}

static void fails_to_read(void)
{
    REQUIRE(client_operate(&w->history, KEY, false, L), ==, NOT_DONE);
}

static void keeps_entity(void)
{
    const es_pid before = entity;
    finds_entity();
    REQUIRE(entity.id, ==, before.id);
}

SCRIPT(a_read_that_the_store_cannot_confirm_is_not_done_and_its_entity_stays, 1)
{
    on(1, starts_alone, 0);
    on(1, appends, 0);
    on(1, finds_entity, 0);
    store_set_down(true);
    on(1, fails_to_read, 0);
    on(1, fails_to_call_pid, 0);
    store_set_down(false);
    es_sleep(3000);
    on(1, reads_length, 1);
    on(1, keeps_entity, 0);
}

/* After a lost connection the writer raises the fence of a shard that has no row yet. */
SCRIPT(its_own_raise_without_a_reply_is_no_second_process, 1)
{
    on(1, starts_alone, 0);
    on(1, reads_length, 0);
    w->restart_count++;
    w->values[FAILING_RAISES] = 1;
    es_sleep(1100);
    on(1, appends_to_other_keys, 0);
    REQUIRE(w->values[FAILING_RAISES], ==, 0);
    es_sleep(3000);
    REQUIRE_TEXT(on(1, reads_status, 0), "problem => undefined");
}

static void reads_other_key(void)
{
    REQUIRE(client_operate(&w->history, KEY + 1, false, L), ==, ANSWERED);
}

SCRIPT(its_own_raise_that_never_commits_hides_no_second_process, 2)
{
    on(1, starts_alone, 0);
    on(1, reads_length, 0);
    w->restart_count++;
    w->values[LOST_RAISES] = 1;
    es_sleep(1100);
    on(1, reads_other_key, 0);
    REQUIRE(w->values[LOST_RAISES], ==, 0);
    on(2, starts_alone, 0);
    for (int length = 1; length <= 2; length++) {
        on(2, appends, 0);
        es_sleep(1100);
        on(1, reads_length, length);
    }
    REQUIRE_TEXT(on(1, reads_status, 0), "another OS process uses its rows");
}

static es_term vacated;

static void vacates(void)
{
    vacated = esi_services_vacate();
}

static void is_readmitted(void)
{
    esi_services_readmit(vacated);
}

/* These are the steps of `engset upgrade --restart`, if the new OS process fails after its start. */
SCRIPT(the_successor_of_a_failed_restart_is_no_second_process, 2)
{
    on(1, starts_alone, 0);
    on(1, appends, 0);
    on(1, vacates, 0);
    on(2, starts_alone, 0);
    on(2, appends, 0);
    on(2, stops, 0);
    on(1, is_readmitted, 0);
    on(1, reads_length, 2);
    es_sleep(3000);
    REQUIRE_TEXT(on(1, reads_status, 0), "problem => undefined");
}

SCRIPT(the_watch_of_a_silent_store_seldom_makes_a_request_wait, 1)
{
    on(1, starts_alone, 0);
    on(1, appends, 0);
    w->values[IS_SILENT] = true;
    es_sleep(IDLE_MS / 2);
    REQUIRE(w->values[WAITED_MS], >, 0);
    REQUIRE(w->values[WAITED_MS], <=, 1500);
    w->values[IS_SILENT] = false;
    on(1, appends, 0);
}

int main(void)
{
    static struct esi_store_extension extension;
    extension = fleet_extension;
    extension.store = &watched_store;
    extension.read_fences = watched_read_fences;
    watched_store = fleet_store;
    watched_store.connections = 1;
    watched_store.open = watched_open;
    watched_store.raise_fences = watched_raise;
    watched_store.esi_extension = &extension;
    tested = "lists";
    return run_all_tests(NULL, NULL);
}
