/* leaks.c - what a crash leaves of malloc() is counted and reported, and .counts_malloc limits it. */
#include <engset.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "library.h"

enum { KIB = 1 << 10, MIB = 1 << 20 };

static void *volatile blocks[3];

/* ---- the report ---- */

static _Atomic(long) reported_bytes; /* -1: no report has come */

static char reported_leak[300];

static es_err reads_report(const es_log_event *event, void *state)
{
    (void)state;
    if (!strstr(event->message, " crashed: "))
        return ES_OK;
    long bytes = 0;
    reported_leak[0] = '\0';
    for (int64_t i = 0; i < event->field_count; i++)
        if (strcmp(event->fields[i].key, "leaked") == 0 && strstr(event->fields[i].value, "es_own()"))
            snprintf(reported_leak, sizeof reported_leak, "%s", event->fields[i].value);
    if (strstr(reported_leak, " bytes"))
        bytes = atol(reported_leak);
    reported_bytes = bytes;
    return ES_OK;
}

static long leak_of(void (*function)(void), const es_spawn_options *options)
{
    reported_bytes = -1;
    EXPECT_INT(es_log_add_handler("test", ES_LOG_ERROR, reads_report, NULL), ES_OK);
    wait_for_end(es_spawn_opt(options, function));
    REPEAT_UNTIL(reported_bytes >= 0, es_sleep(1));
    EXPECT_INT(es_log_remove_handler("test"), ES_OK);
    return reported_bytes;
}

static void allocates_and_crashes(void)
{
    blocks[0] = realloc(realloc(malloc(10), 5000), 5001);
    blocks[1] = library_duplicate();
    blocks[2] = calloc(2, KIB);
    free(blocks[2]);
    blocks[2] = es_alloc(KIB);
    abort();
}

REAL_STORY(a_crash_reports_the_bytes_that_it_leaves_and_frees_none, 1, "")
{
    for (int i = 0; i < 2; i++) {
        EXPECT_INT(leak_of(allocates_and_crashes, ES_WITH(.label = "a")), 5001 + 64);
        EXPECT(!library_is_freed(blocks[0]));
        EXPECT(!library_is_freed(blocks[1]));
    }
}

static es_shared_bin shared;

static void makes_binary_and_crashes(void)
{
    static const char bytes[MIB];
    es_must(es_shared_bin_make(bytes, sizeof bytes, &shared));
    abort();
}

REAL_STORY(a_large_shared_binary_counts_too, 1, "")
{
    EXPECT_COMPARE(leak_of(makes_binary_and_crashes, ES_WITH(.label = "b")), >=, MIB);
    es_shared_bin_release(shared);
}

static void *frees(void *block)
{
    free(block);
    return NULL;
}

static void frees_one_block(void)
{
    free(blocks[0]);
    blocks[1] = realloc(blocks[1], MIB);
}

static void shares_and_crashes(void)
{
    blocks[0] = malloc(KIB);
    blocks[1] = malloc(KIB);
    wait_for_end(es_spawn(frees_one_block));
    es_must(es_own(malloc(2 * KIB), free));
    blocks[2] = malloc(100);
    abort();
}

static void misuses_a_call(void)
{
    es_must(es_own(malloc(2 * KIB), free));
    blocks[2] = malloc(200);
    es_must(es_own(NULL, NULL));
}

static int descriptors[2];

static void opens_and_crashes(void)
{
    es_must(es_own_fd(open("/dev/null", O_RDONLY)));
    descriptors[0] = open("/dev/null", O_RDONLY);
    descriptors[1] = dup(descriptors[0]);
    fclose(fopen("/dev/null", "r"));
    abort();
}

REAL_STORY(a_crash_reports_the_descriptors_that_stay_open, 1, "")
{
    for (int i = 0; i < 2; i++) {
        EXPECT_INT(leak_of(opens_and_crashes, ES_WITH(.label = "a")), 0);
        EXPECT(strncmp(reported_leak, "2 descriptors, ", strlen("2 descriptors, ")) == 0);
        EXPECT_INT(close(descriptors[0]), 0);
        EXPECT_INT(close(descriptors[1]), 0);
    }
}

/* ---- the metric ---- */

static es_term leaving_reason;

static void leaves_a_block(void)
{
    blocks[0] = malloc(1000);
    if (es_is(leaving_reason, es_am_kill))
        es_send_exit(es_self(), es_am_kill);
    es_yield();
    es_exit(leaving_reason);
}

static long metric_of(const char *source)
{
    char series[100];
    snprintf(series, sizeof series, "engset_leaked_bytes_total{source=\"%s\"} ", source);
    const char *line = strstr(es_metrics_text(), series);
    return line ? atol(line + strlen(series)) : 0;
}

static long metric_after(es_atom reason)
{
    leaving_reason = es_from_atom(reason);
    wait_for_end(es_spawn(leaves_a_block));
    return metric_of("leaves_a_block");
}

/* The report of a fault precedes the destructors, since one of them may terminate the node. */
REAL_STORY(blocks_that_a_destructor_or_another_process_frees_are_no_leak, 1, "")
{
    EXPECT_INT(leak_of(shares_and_crashes, ES_WITH(.label = "a")), 2 * KIB + 100);
    EXPECT_INT(metric_of("shares_and_crashes"), 100);
    EXPECT_INT(leak_of(misuses_a_call, ES_WITH(.label = "a")), 200);
    EXPECT_INT(metric_of("misuses_a_call"), 200);
}

REAL_STORY(the_metric_counts_errors_and_kills_but_no_orderly_exit, 1, "")
{
    EXPECT_INT(metric_after(es_am_normal), 0);
    EXPECT_INT(metric_after(es_am_shutdown), 0);
    EXPECT_INT(metric_after(es_am_badarg), 1000);
    EXPECT_INT(metric_after(es_am_kill), 2000);
}

static int64_t leaked_bytes(void)
{
    es_node_info info;
    es_node_info_get(&info);
    return info.leaked_bytes;
}

REAL_STORY(the_node_counts_leaked_bytes_until_some_code_frees_them, 1, "")
{
    const int64_t before = leaked_bytes();
    void *left[3];
    const es_atom reasons[] = {es_am_badarg, es_am_normal, es_am_kill};
    for (int i = 0; i < 3; i++) {
        metric_after(reasons[i]);
        left[i] = blocks[0];
    }
    EXPECT_INT(leaked_bytes() - before, 2000);
    free(left[1]);
    EXPECT_INT(leaked_bytes() - before, 2000);
    pthread_t thread;
    EXPECT_INT(pthread_create(&thread, NULL, frees, left[0]), 0);
    EXPECT_INT(pthread_join(thread, NULL), 0);
    EXPECT_INT(leaked_bytes() - before, 1000);
    free(realloc(left[2], 5000));
    EXPECT_INT(leaked_bytes() - before, 0);
}

static void leaves_two_blocks(void)
{
    blocks[0] = malloc(1000);
    blocks[1] = malloc(300);
    es_exit(es_am_badarg);
}

REAL_STORY(a_free_credits_only_its_own_block_of_a_leak, 1, "")
{
    const int64_t before = leaked_bytes();
    wait_for_end(es_spawn(leaves_two_blocks));
    EXPECT_INT(leaked_bytes() - before, 1300);
    free(blocks[1]);
    EXPECT_INT(leaked_bytes() - before, 1000);
    free(blocks[0]);
    EXPECT_INT(leaked_bytes() - before, 0);
}

/* ---- .counts_malloc ---- */

static _Atomic(long) allocated_count;

static void expect_limited_exit(void (*function)(void), bool counts_malloc, es_atom reason)
{
    es_ref monitor;
    allocated_count = 0;
    const es_pid pid = es_spawn_opt(
        ES_WITH(.memory_limit_bytes = MIB, .counts_malloc = counts_malloc, .monitor = &monitor), function);
    EXPECT(got_down(monitor, pid, reason));
}

static void allocates_two_mib(void)
{
    for (; allocated_count < 2048; allocated_count++)
        blocks[0] = malloc(KIB);
}

REAL_STORY(only_with_the_option_does_malloc_count_for_the_limit, 1, "")
{
    expect_limited_exit(allocates_two_mib, false, es_am_normal);
    expect_limited_exit(allocates_two_mib, true, es_am_killed);
    EXPECT_COMPARE(allocated_count, >, 1000);
    EXPECT_COMPARE(allocated_count, <, 1050);
    EXPECT(!library_is_freed(blocks[0]));
}

static void hands_blocks_to_threads(void)
{
    for (int i = 0; i < 10; i++) {
        pthread_t thread;
        pthread_create(&thread, NULL, frees, malloc(MIB / 2));
        pthread_join(thread, NULL);
    }
    blocks[1] = realloc(blocks[1], 4 * MIB);
    blocks[2] = malloc((size_t)1 << 50);
    EXPECT(!blocks[2]);
    es_free(es_alloc(1));
}

REAL_STORY(a_block_that_is_freed_elsewhere_or_shared_or_impossible_does_not_count, 1, "")
{
    blocks[1] = malloc(1);
    expect_limited_exit(hands_blocks_to_threads, true, es_am_normal);
}

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void allocates_under_lock(void)
{
    pthread_mutex_lock(&lock);
    allocates_two_mib();
    pthread_mutex_unlock(&lock);
    waits();
}

static void allocates_below_library(void)
{
    library_call(allocates_two_mib);
    waits();
}

REAL_STORY(over_its_limit_a_process_first_unlocks_or_returns_from_a_library, 1, "")
{
    expect_limited_exit(allocates_under_lock, true, es_am_killed);
    EXPECT_INT(pthread_mutex_trylock(&lock), 0);
    pthread_mutex_unlock(&lock);
    expect_limited_exit(allocates_below_library, true, es_am_killed);
    EXPECT_INT(allocated_count, 2048);
}

static void resizes_and_spins(void)
{
    blocks[0] = realloc(malloc(1), 2 * MIB);
    for (;;)
        allocated_count++;
}

REAL_STORY(a_process_that_never_waits_after_exceeding_its_limit_is_killed, 1, "")
{
    expect_limited_exit(resizes_and_spins, true, es_am_killed);
}

/* ---- a listener ---- */

static _Atomic(bool) has_exceeded;

static es_answer large_init(int *self, es_term args)
{
    (void)self, (void)args;
    blocks[0] = malloc(2 * MIB);
    free(blocks[0]);
    has_exceeded = true;
    return es_stop(es_am_normal);
}
ES_SERVER(large, int, .init = large_init);

#define LIMITED .server = &large, .address = "127.0.0.1:0", .memory_limit_bytes = MIB
ES_LISTENER(plain_listener, LIMITED);
ES_LISTENER(counting_listener, LIMITED, .counts_malloc = true);

static bool can_exceed_limit(const es_behaviour *listener)
{
    char byte;
    has_exceeded = false;
    es_address address = {.length = 0};
    EXPECT_INT(es_listener_address(es_start(listener, ES_NIL), &address), ES_OK);
    const int fd = es_connect(&address, ES_INFINITY);
    EXPECT(fd >= 0);
    EXPECT(es_read(fd, &byte, 1, ES_INFINITY) <= 0);
    return has_exceeded;
}

REAL_STORY(only_with_the_option_does_malloc_count_for_the_limit_of_a_connection, 1, "")
{
    EXPECT(can_exceed_limit(&plain_listener));
    EXPECT(!can_exceed_limit(&counting_listener));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
