/* writer.c - the writers, on a store that notes its calls and fails on request; and the choice of a store. */
#include <engset.h>
#include "base/log.h"
#include "entity/store/batch.h"
#include "entity/store/writer.h"
#include "expect.h"
#include "ending.h"

ES_ATOMS(not_done, unknown, locked, reload, bad_service);
ES_ATOM(load_tag, "load");
ES_ATOM(write_tag, "write");

enum { SHARDS = 4, KEYS = 600, LEASE = 7, COMMIT_MS = 10, REFUSED_KEY = KEYS - 1 };

static struct esi_entities *service;

/* A real node has one writer, and the test reads this only after its answer. */
static struct mock {
    char calls[256]; /* "o r2 c3 l1 x ": open, raise, commit and load with their counts, close */
    int opens;
    int64_t id, fences[SHARDS], versions[KEYS];
    es_err open_error, commit_error;
    bool is_locked, refuses_all, hangs, ends_lease_in_raise, loads_one, has_rival;
} mock;

static void mock_note(char call, size_t count)
{
    const size_t length = strlen(mock.calls);
    snprintf(mock.calls + length, sizeof mock.calls - length, "%c%.0zu ", call, count);
}

static es_err mock_hang(int64_t deadline_ns)
{
    es_sleep((deadline_ns - es_now_ns()) / 1000000);
    return es_fail(ES_ETIMEOUT, "it hangs");
}

static es_err mock_open(const char *address, const char *name, int32_t shards, int64_t deadline_ns,
                        void **connection)
{
    EXPECT_TEXT(address, "shop.db");
    EXPECT_TEXT(name, "shop");
    EXPECT_INT(shards, SHARDS);
    mock_note('o', 0);
    mock.opens++;
    *connection = &mock;
    if (mock.hangs)
        return mock_hang(deadline_ns);
    EXPECT_INT(es_store_check_id("mirror.db", 77, "a second database behind this store"), ES_OK);
    return mock.open_error ? es_fail(mock.open_error, "no entry")
                           : es_store_check_id(address, mock.id, "the mock");
}

static void mock_close(void *connection)
{
    EXPECT(connection == &mock);
    mock_note('x', 0);
}

static es_err mock_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                         int64_t *fences)
{
    (void)connection;
    (void)deadline_ns;
    mock_note('r', count);
    for (size_t i = 0; i < count; i++) {
        EXPECT(i == 0 || shards[i - 1] < shards[i]);
        fences[i] = ++mock.fences[shards[i]];
        mock.fences[shards[i]] += mock.has_rival;
        if (mock.ends_lease_in_raise)
            service->shards[shards[i]].expires_ns = 0;
    }
    return ES_OK;
}

static int row_key(const es_store_row *row)
{
    int key;
    memcpy(&key, row->key.data, sizeof key);
    return key;
}

static es_err mock_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    (void)connection;
    (void)deadline_ns;
    mock_note('l', count);
    for (size_t i = 0; i < count; i++) {
        rows[i].version = mock.versions[row_key(&rows[i])];
        if (i > 0 && mock.loads_one)
            rows[i].result = ES_EFULL;
        else if (row_key(&rows[i]) == REFUSED_KEY)
            rows[i].result = ES_EINVAL;
    }
    return ES_OK;
}

static es_err mock_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    (void)connection;
    mock_note('c', count);
    if (mock.hangs)
        return mock_hang(deadline_ns);
    es_sleep(COMMIT_MS);
    const es_err error = mock.commit_error;
    mock.commit_error = ES_OK;
    for (size_t i = 0; i < count && mock.is_locked; i++)
        rows[i].result = ES_ETAKEN;
    if (error != ES_OK || mock.is_locked)
        return es_fail(mock.is_locked ? ES_EBUSY : error, "no commit");
    for (es_store_row *row = rows; row < rows + count; row++) {
        if (row->fence != mock.fences[row->shard])
            row->result = ES_ECLOSED;
        else if (row->version != mock.versions[row_key(row)])
            row->result = ES_EEXIST;
        else if (row_key(row) == REFUSED_KEY || mock.refuses_all)
            row->result = es_fail(ES_EINVAL, "a bad row");
        else
            mock.versions[row_key(row)]++;
    }
    return ES_OK;
}

static const es_store store = {.connections = 1,
                               .open = mock_open,
                               .close = mock_close,
                               .raise_fences = mock_raise,
                               .load = mock_load,
                               .commit = mock_commit};

static void set_up(const es_store *own)
{
    static es_entities_spec spec;
    spec.store = own;
    mock = (struct mock){.id = 1};
    es_must(esi_entities_open("shop", SHARDS, &service));
    service->spec = &spec;
    for (int shard = 0; shard < SHARDS; shard++) {
        service->shards[shard].expires_ns = INT64_MAX;
        service->shards[shard].number = LEASE;
    }
}

#define EXPECT_CALLS(expected) (EXPECT_TEXT(mock.calls, expected), mock.calls[0] = '\0')

static void start_with(es_err open_error)
{
    set_up(&store);
    mock.open_error = open_error;
    es_must(esi_writers_start(service, NULL, 1));
    EXPECT_CALLS("o ");
}

static es_request send_row(int key, int64_t version, es_bin state)
{
    const int shard = key % SHARDS;
    const int64_t lease = service->shards[shard].number;
    return es_send_request(esi_writer_of(service, shard),
                           ES_TUPLE(write_tag, shard, lease, es_bytes(&key, sizeof key), version, state));
}

static es_request send_write(int key, int64_t version)
{
    return send_row(key, version, es_bytes("state", 5));
}

static es_request send_load(int key)
{
    const int shard = key % SHARDS;
    const int64_t lease = service->shards[shard].number;
    return es_send_request(esi_writer_of(service, shard),
                           ES_TUPLE(load_tag, shard, lease, es_bytes(&key, sizeof key)));
}

static es_term answer(es_request request)
{
    es_term term = es_none();
    es_must(es_receive_response(request, STORY_PATIENCE_MS, &term));
    return term;
}

#define EXPECT_WRITTEN(request)         EXPECT_EQUAL(answer(request), es_am_ok)
#define EXPECT_LOADED(request, version) EXPECT_EQUAL(answer(request), ES_TUPLE(es_am_ok, version, ""))
#define EXPECT_NOT_DONE(request, text)  EXPECT_EQUAL(answer(request), ES_TUPLE(not_done, text))

/* The writer is in a commit of the key 0 afterwards, so the next requests wait together. */
static void start_busy(void)
{
    start_with(ES_OK);
    send_write(0, 0);
    es_sleep(1);
    EXPECT_CALLS("r1 c1 ");
}

STORY(the_fence_is_raised_once_for_each_lease_and_before_a_load, "")
{
    start_with(ES_OK);
    EXPECT_LOADED(send_load(0), 0);
    EXPECT_WRITTEN(send_write(0, 0));
    service->shards[0].number++;
    EXPECT_LOADED(send_load(0), 1);
    EXPECT_CALLS("r1 l1 c1 r1 l1 ");
}

STORY(a_fence_is_not_used_if_the_lease_has_ended_during_its_raise, "")
{
    start_with(ES_OK);
    mock.ends_lease_in_raise = true;
    EXPECT_NOT_DONE(send_write(0, 0), "this node no longer has the lease of the shard");
    EXPECT_NOT_DONE(send_load(0), "this node no longer has the lease of the shard");
    service->shards[1].expires_ns = 0;
    EXPECT_NOT_DONE(send_load(1), "this node no longer has the lease of the shard");
    EXPECT_CALLS("r1 ");
}

STORY(a_write_behind_a_late_raise_is_tried_once_more, "")
{
    start_with(ES_OK);
    EXPECT_LOADED(send_load(0), 0);
    mock.fences[0]++;
    EXPECT_WRITTEN(send_write(0, 0));
    EXPECT_CALLS("r1 l1 c1 r1 c1 ");
    mock.has_rival = true;
    EXPECT_NOT_DONE(send_write(1, 0), "another node has raised the fence of the shard");
    EXPECT_CALLS("r1 c1 r1 c1 ");
}

SIMULATED_STORY(an_unknown_commit_is_not_repeated_and_is_fenced_off_before_a_load, "")
{
    start_with(ES_OK);
    mock.commit_error = ES_ECLOSED;
    EXPECT_EQUAL(answer(send_write(0, 0)), ES_TUPLE(unknown, "no commit"));
    EXPECT_LOADED(send_load(0), 0);
    EXPECT_CALLS("r1 c1 x o r1 l1 ");
}

SIMULATED_STORY(a_commit_that_was_not_done_is_repeated_on_a_new_connection, "")
{
    start_with(ES_OK);
    mock.commit_error = ES_EBUSY;
    EXPECT_WRITTEN(send_write(0, 0));
    EXPECT_CALLS("r1 c1 x o r1 c1 ");
}

SIMULATED_STORY(writes_that_wait_share_a_commit_up_to_its_rows, "")
{
    start_busy();
    for (int key = 300; key > 1; key--)
        send_write(key, 0);
    EXPECT_WRITTEN(send_write(1, 0));
    EXPECT_CALLS("r3 c256 c44 ");
}

SIMULATED_STORY(writes_that_wait_share_a_commit_up_to_its_bytes, "")
{
    static uint8_t zeros[ESI_STORE_BATCH_BYTES_MAX + 1];
    start_busy();
    send_row(4, 0, es_bytes(zeros, sizeof zeros));
    send_row(8, 0, es_bytes(zeros, sizeof zeros / 2));
    send_row(12, 0, es_bytes(zeros, sizeof zeros / 2));
    EXPECT_WRITTEN(send_write(16, 0));
    EXPECT_CALLS("c1 c2 c1 ");
}

SIMULATED_STORY(requests_for_one_key_keep_their_order, "")
{
    start_busy();
    send_write(0, 1);
    const es_request between = send_load(0);
    send_write(0, 2);
    EXPECT_LOADED(send_load(0), 3);
    EXPECT_LOADED(between, 2);
}

SIMULATED_STORY(a_row_that_is_refused_fails_alone, "")
{
    start_busy();
    const es_request bad = send_write(REFUSED_KEY, 0), stale = send_write(0, 0);
    EXPECT_WRITTEN(send_write(4, 0));
    EXPECT_NOT_DONE(bad, "a bad row");
    EXPECT_NOT_DONE(stale, "the stored row has a different version");
    EXPECT_CALLS("r1 c3 l1 r1 "); /* another version makes it check the store */
}

SIMULATED_STORY(rows_that_a_load_leaves_are_loaded_next, "")
{
    start_busy();
    mock.loads_one = true;
    send_load(4);
    const es_request bad = send_load(REFUSED_KEY);
    EXPECT_LOADED(send_load(0), 1);
    EXPECT_NOT_DONE(bad, "the row is damaged in the database: restore it from a backup");
    EXPECT_CALLS("r1 l3 l2 l1 ");
}

SIMULATED_STORY(a_store_that_hangs_delays_only_the_first_requests, "")
{
    start_with(ES_OK);
    mock.hangs = true;
    const int64_t limit_ns = es_deadline_in_ms(ESI_STORE_TIMEOUT_MS + 10);
    const es_request first = send_write(0, 0);
    EXPECT_NOT_DONE(send_load(0), "it hangs");
    EXPECT_EQUAL(answer(first), ES_TUPLE(unknown, "it hangs"));
    EXPECT(es_now_ns() < limit_ns);
    for (int i = 0; i < 20; i++) {
        es_sleep(700);
        const int64_t soon_ns = es_deadline_in_ms(10);
        EXPECT_NOT_DONE(send_write(1, 0), "it hangs");
        EXPECT(es_now_ns() < soon_ns);
    }
}

static int log_lines;

static void log_count(int level, const char *line, size_t length)
{
    (void)level;
    (void)length;
    log_lines += strstr(line, "its store") != NULL;
}

SIMULATED_STORY(a_store_that_is_down_is_tried_twice_a_second_and_seldom_logged, "")
{
    char cause[64] = "";
    log_lines = 0;
    esi_log_set_sink(log_count);
    start_with(ES_ECLOSED);
    es_sleep(50000);
    EXPECT_INT(mock.opens / 10, 10);
    EXPECT(esi_writers_are_failing(service, cause, sizeof cause));
    EXPECT_TEXT(cause, "no entry");
    mock.open_error = ES_OK;
    es_sleep(510);
    EXPECT(!esi_writers_are_failing(service, cause, sizeof cause));
    EXPECT_WRITTEN(send_write(0, 0));
    EXPECT_INT(log_lines, 3);
    esi_log_set_sink(NULL);
}

SIMULATED_STORY(requests_wait_for_a_database_that_is_about_to_be_free, "")
{
    start_with(ES_ETAKEN);
    const es_request request = send_write(0, 0);
    es_sleep(3000);
    mock.open_error = ES_OK;
    EXPECT_WRITTEN(request);
}

SIMULATED_STORY(a_store_that_refuses_the_service_fails_the_start_or_ends_it_later, "")
{
    set_up(&store);
    mock.open_error = ES_EINVAL;
    const int64_t processes = es_processes(NULL, 0);
    EXPECT_INT(esi_writers_start(service, NULL, 1), ES_EINVAL);
    EXPECT_TEXT(es_last_detail(), "no entry");
    es_sleep(1);
    EXPECT_INT(es_processes(NULL, 0), processes);
    es_trap_exit(true);
    start_with(ES_ECLOSED);
    mock.open_error = ES_EINVAL;
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, &reason))
            EXPECT_EQUAL(reason, ES_TUPLE(bad_service, "no entry"));
    }
}

SIMULATED_STORY(the_writers_end_when_their_parent_returns, "")
{
    const int64_t processes = es_processes(NULL, 0);
    es_spawn(start_busy);
    es_sleep(1000);
    EXPECT_CALLS("x ");
    EXPECT_INT(es_processes(NULL, 0), processes);
}

/* ---- locks, failures, and stores that are not what they were ---- */

static bool is_failing(const char *expected)
{
    char cause[ESI_STORE_TEXT_BYTES];
    if (!esi_writers_are_failing(service, cause, sizeof cause))
        return false;
    EXPECT_IN(cause, expected);
    return true;
}

SIMULATED_STORY(a_lock_is_no_failure_of_the_store, "")
{
    start_with(ES_OK);
    mock.is_locked = true;
    for (int key = 0; key < 8; key++) {
        EXPECT_EQUAL(answer(send_write(key, 0)), ES_TUPLE(locked, "no commit"));
        EXPECT(!is_failing(""));
        EXPECT(!esi_writers_lack_store(service));
        es_sleep(600);
    }
}

SIMULATED_STORY(writes_fail_when_three_keys_are_refused_and_none_is_written, "")
{
    start_with(ES_OK);
    mock.refuses_all = true;
    for (int i = 0; i < 6; i++)
        EXPECT_NOT_DONE(send_write(i % 2, 0), "a bad row");
    EXPECT(!is_failing(""));
    EXPECT_NOT_DONE(send_write(2, 0), "a bad row");
    EXPECT(is_failing("its writes fail: a bad row"));
    EXPECT(!esi_writers_lack_store(service));
    EXPECT_LOADED(send_load(0), 0);
    EXPECT(is_failing("its writes fail"));
    mock.refuses_all = false;
    EXPECT_WRITTEN(send_write(0, 0));
    EXPECT(!is_failing(""));
}

SIMULATED_STORY(writes_fail_after_the_second_failed_commit_until_half_a_minute_has_passed, "")
{
    start_with(ES_OK);
    for (int i = 0; i < 2; i++) {
        EXPECT(!is_failing(""));
        mock.commit_error = ES_ECLOSED;
        EXPECT_EQUAL(answer(send_write(0, 0)), ES_TUPLE(unknown, "no commit"));
        es_sleep(1000);
    }
    EXPECT(is_failing("its writes fail: no commit"));
    es_sleep(30000);
    EXPECT(!is_failing(""));
}

/* The write is to the shard 3. */
static void lose_connection(void)
{
    mock.commit_error = ES_ECLOSED;
    EXPECT_EQUAL(answer(send_write(3, 0)), ES_TUPLE(unknown, "no commit"));
    es_sleep(1000);
}

/* Returns a bit for each shard whose entities are to load again. */
static int take_reloads(void)
{
    for (int shards = 0, shard;;) {
        es_receive {
            es_case(ES_TUPLE(reload, &shard))
                shards |= 1 << shard;
            es_after(0)
                return shards;
        }
    }
}

SIMULATED_STORY(a_lost_write_or_fence_reloads_its_shard_and_no_other, "")
{
    start_with(ES_OK);
    es_must(es_register(service->host, es_self()));
    EXPECT_WRITTEN(send_write(0, 0));
    EXPECT_WRITTEN(send_write(1, 0));
    EXPECT_WRITTEN(send_write(1, 1));
    EXPECT_LOADED(send_load(2), 0);
    lose_connection();
    EXPECT_INT(take_reloads(), 0);

    mock.versions[1]--;
    mock.fences[2]--;
    lose_connection();
    EXPECT_INT(take_reloads(), 1 << 1 | 1 << 2);
    const int64_t fence = mock.fences[1];
    EXPECT_LOADED(send_load(1), 1);
    EXPECT_INT(mock.fences[1], fence + 1);
    lose_connection();
    EXPECT_INT(take_reloads(), 0);
}

SIMULATED_STORY(a_store_that_goes_back_under_an_open_connection_is_noticed_at_a_write, "")
{
    start_with(ES_OK);
    es_must(es_register(service->host, es_self()));
    EXPECT_WRITTEN(send_write(0, 0));
    EXPECT_WRITTEN(send_write(1, 0));
    mock.versions[0] = mock.versions[1] = 0;
    EXPECT_NOT_DONE(send_write(0, 1), "the stored row has a different version");
    es_sleep(1);
    EXPECT_INT(take_reloads(), 1 << 0 | 1 << 1);
}

SIMULATED_STORY(a_store_without_an_id_may_give_the_same_fence_again, "")
{
    set_up(&store);
    mock.id = 0;
    es_must(esi_writers_start(service, NULL, 1));
    es_must(es_register(service->host, es_self()));
    EXPECT_LOADED(send_load(0), 0);
    mock.fences[0]--;
    lose_connection();
    EXPECT_INT(take_reloads(), 0);
}

SIMULATED_STORY(an_empty_or_foreign_store_is_refused_until_the_right_one_is_back, "")
{
    start_with(ES_OK);
    mock.id = 0;
    lose_connection();
    EXPECT(is_failing("the mock is empty or gone"));
    mock.id = 2;
    es_sleep(1000);
    EXPECT(is_failing("the mock is another store"));
    EXPECT(esi_writers_lack_store(service));
    mock.id = 1;
    es_sleep(1000);
    EXPECT(!esi_writers_lack_store(service));
    EXPECT_WRITTEN(send_write(0, 0));
}

SIMULATED_STORY(a_probe_raises_a_fence_once_a_second_and_counts_for_two, "")
{
    start_with(ES_OK);
    EXPECT(!esi_writers_probe(service));
    es_sleep(900);
    EXPECT(esi_writers_probe(service));
    es_sleep(1200);
    EXPECT_CALLS("r1 ");
    EXPECT(!esi_writers_probe(service));
}

static void expect_refusal(const char *database, int nodes, const char *part)
{
    EXPECT_INT(esi_writers_start(service, database, nodes), ES_EINVAL);
    if (!strstr(es_last_detail(), part) || strstr(es_last_detail(), "hunter"))
        EXPECT_TEXT(es_last_detail(), part);
}

REAL_STORY(a_store_that_cannot_serve_is_refused, 1, "")
{
    static const char *const mistakes[] = {"",
                                           ":memory:",
                                           "file:a.db",
                                           "postgre://me:hunter@db/shop",
                                           "postgresql:/db/shop",
                                           "me:hunter@db",
                                           "user=me password=hunter"};
    static const es_store incomplete = {.connections = 1};
    set_up(NULL);
    for (size_t i = 0; i < sizeof mistakes / sizeof *mistakes; i++)
        expect_refusal(mistakes[i], 1, "start with postgresql://");
    expect_refusal(memset(es_alloc(5001), 'a', 5000), 1, "more than 4095 bytes");
    expect_refusal(NULL, 3, "SQLite serves one node");
    expect_refusal(NULL, 1, "link libengset-sqlite.a");
    set_up(&store);
    expect_refusal(NULL, 3, "serves one node");
    set_up(&incomplete);
    expect_refusal(NULL, 1, "all five functions");
}
