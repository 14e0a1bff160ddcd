/* recorder.c - traces start and stop while processes on small stacks call, spawn and end. */
#include <engset.h>
#include <pthread.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "trace/recorder.h"

enum { CAPACITY = 50, STACK_BYTES = 16 << 10 };

static es_pid callers[4];

static void answers_once(void)
{
    es_term from, request;
    es_receive
        es_case_call(from, &request)
            es_reply_to(from, request);
}

static void calls_for_ever(void)
{
    for (;;) {
        es_pid pid = es_spawn_opt(ES_WITH(.link = true, .stack_size_bytes = STACK_BYTES), answers_once);
        es_drop(es_call(pid, ES_TUPLE(1.5, 2), ES_INFINITY));
    }
}

static void assert_no_failure(void)
{
    if (atomic_exchange(&story_notes.failures, 0))
        fail_msg("%s", story_notes.first);
}

/* `chosen` is a pid, or NULL for all. */
static void *traces_repeatedly(void *chosen)
{
    const uint64_t id = chosen ? ((es_pid *)chosen)->id : 0;
    for (long round = rounds(5000); round > 0 && !story_notes.failures; round--) {
        struct esi_trace_record *records = calloc(CAPACITY, sizeof *records);
        struct esi_recorder recorder = {.processes = {id},
                                        .process_count = id != 0,
                                        .kinds = id ? 1U << ESI_TRACE_CALL : ~0U,
                                        .duration_ns = UINT64_MAX,
                                        .records = records,
                                        .capacity = CAPACITY};
        if (!records || !esi_recorder_start(&recorder))
            abort();
        if (round % 2)
            REPEAT_UNTIL(recorder.count >= CAPACITY, usleep(100));
        for (size_t i = 0; i < recorder.count; i++) {
            if (i > 0)
                EXPECT_COMPARE(records[i].time_ns, >=, records[i - 1].time_ns);
            if (id) {
                EXPECT_COMPARE(records[i].from.id, ==, id);
                EXPECT_TEXT(records[i].text, "{1.5,2}");
            }
        }
        esi_recorder_stop(&recorder);
        EXPECT_COMPARE(recorder.count, <=, CAPACITY);
        free(records);
    }
    return NULL;
}

TEST(test_traces_start_and_stop_under_load)
{
    pthread_t threads[ESI_RECORDERS_MAX];
    for (int i = 0; i < ESI_RECORDERS_MAX; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, traces_repeatedly, i % 2 ? &callers[i] : NULL), 0);
    for (int i = 0; i < ESI_RECORDERS_MAX; i++)
        pthread_join(threads[i], NULL);
    assert_no_failure();
    assert_true(esi_tap == NULL);
}

TEST(test_a_full_trace_counts_what_it_drops)
{
    static struct esi_trace_record one, many[CAPACITY];
    struct esi_recorder small = {.kinds = ~0U, .duration_ns = UINT64_MAX, .records = &one, .capacity = 1};
    struct esi_recorder large = {
        .kinds = ~0U, .duration_ns = UINT64_MAX, .records = many, .capacity = CAPACITY};
    assert_true(esi_recorder_start(&small));
    assert_true(esi_recorder_start(&large));
    REPEAT_UNTIL(large.count >= CAPACITY, usleep(100));
    esi_recorder_stop(&large);
    esi_recorder_stop(&small);
    EXPECT_COMPARE(small.count, ==, 1);
    EXPECT_COMPARE(small.dropped, >=, CAPACITY - 1 + large.dropped);
    assert_no_failure();
}

int main(void)
{
    if (es_node_start(NULL) != ES_OK)
        return 1;
    for (size_t i = 0; i < sizeof callers / sizeof *callers; i++)
        callers[i] = es_spawn_opt(ES_WITH(.stack_size_bytes = STACK_BYTES), calls_for_ever);
    const int failed = run_all_tests(NULL, NULL);
    return es_node_stop(60000) != ES_OK || failed;
}
