/* recorder.c - traces start and stop while processes on small stacks call, spawn and end. */
#include <engset.h>
#include <pthread.h>
#include <unistd.h>
#include "case.h"
#include "rounds.h"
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

/* Returns NULL, or what is wrong. `chosen` is a pid, or NULL for all. */
static void *traces_repeatedly(void *chosen)
{
    const uint64_t id = chosen ? ((es_pid *)chosen)->id : 0;
    const char *wrong = NULL;
    for (long round = rounds(5000); round > 0 && !wrong; round--) {
        struct esi_trace_record *records = calloc(CAPACITY, sizeof *records);
        struct esi_recorder recorder = {.processes = {id},
                                        .process_count = id != 0,
                                        .kinds = id ? 1U << ESI_TRACE_CALL : ~0U,
                                        .duration_ns = UINT64_MAX,
                                        .records = records,
                                        .capacity = CAPACITY};
        if (!records || !esi_recorder_start(&recorder))
            abort();
        while (round % 2 && recorder.count < CAPACITY)
            usleep(100);
        for (size_t i = 0; i < recorder.count; i++) {
            if (i > 0 && records[i].time_ns < records[i - 1].time_ns)
                wrong = "the time goes back";
            if (id && (records[i].from.id != id || strcmp(records[i].text, "{1.5,2}") != 0))
                wrong = "an event was not asked for";
        }
        esi_recorder_stop(&recorder);
        if (recorder.count > CAPACITY)
            wrong = "too many events";
        free(records);
    }
    return (void *)(uintptr_t)wrong;
}

static void test_traces_start_and_stop_under_load(void **state)
{
    (void)state;
    pthread_t threads[ESI_RECORDERS_MAX];
    for (int i = 0; i < ESI_RECORDERS_MAX; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, traces_repeatedly, i % 2 ? &callers[i] : NULL), 0);
    for (int i = 0; i < ESI_RECORDERS_MAX; i++) {
        void *wrong;
        pthread_join(threads[i], &wrong);
        assert_string_equal(wrong ? (char *)wrong : "", "");
    }
    assert_true(esi_tap == NULL);
}

static void test_a_full_trace_counts_what_it_drops(void **state)
{
    (void)state;
    static struct esi_trace_record one, many[CAPACITY];
    struct esi_recorder small = {.kinds = ~0U, .duration_ns = UINT64_MAX, .records = &one, .capacity = 1};
    struct esi_recorder large = {
        .kinds = ~0U, .duration_ns = UINT64_MAX, .records = many, .capacity = CAPACITY};
    assert_true(esi_recorder_start(&small) && esi_recorder_start(&large));
    while (large.count < CAPACITY)
        usleep(100);
    esi_recorder_stop(&large);
    esi_recorder_stop(&small);
    assert_int_equal(small.count, 1);
    assert_true(small.dropped >= CAPACITY - 1 + large.dropped);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_traces_start_and_stop_under_load),
        cmocka_unit_test(test_a_full_trace_counts_what_it_drops),
    };
    if (es_node_start(NULL) != ES_OK)
        return 1;
    for (size_t i = 0; i < sizeof callers / sizeof *callers; i++)
        callers[i] = es_spawn_opt(ES_WITH(.stack_size_bytes = STACK_BYTES), calls_for_ever);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    return es_node_stop(60000) != ES_OK || failed;
}
