/* thread_limits.c - the options of a node that limit its spare threads and the threads of es_blocking(). */
#include <engset.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "story.h"
#include "quiet.h"
#include "real_node.h"

enum {
    SCHEDULERS = 2,
    DEDICATED = 1,
    SPARES_DEFAULT = 256,
    CALLS_DEFAULT = 32,
    CALLERS_MAX = 400,
    BEYOND = 3
};

static int gate; /* an eventfd: past the limit, a wait for a semaphore would need no thread */
static _Atomic(int) inside, inside_max;
static int expected; /* how many calls may be inside at once */
static void (*caller)(void);

/* The call that arrives last waits a little for one too many, and then lets all pass. It needs no scheduler
 * for that. */
static void waits_at_the_gate(void *unused)
{
    (void)unused;
    const int count = ++inside;
    for (int seen = inside_max; seen < count && !atomic_compare_exchange_weak(&inside_max, &seen, count);) {
    }
    if (count == expected)
        nanosleep(&(struct timespec){.tv_nsec = 50000000}, NULL);
    else
        EXPECT(poll(&(struct pollfd){.fd = gate, .events = POLLIN}, 1, STORY_PATIENCE_MS) == 1);
    inside--;
    EXPECT(eventfd_write(gate, 1) == 0);
}

static void blocks_its_thread(void)
{
    waits_at_the_gate(NULL);
}

static void calls_es_blocking(void)
{
    EXPECT(es_blocking(waits_at_the_gate, NULL, 0, ES_INFINITY) == ES_OK);
}

static void starts_more_than_may_block(void)
{
    static es_pid pids[CALLERS_MAX + BEYOND];
    for (int i = 0; i < expected + BEYOND; i++)
        pids[i] = es_spawn(caller);
    for (int i = 0; i < expected + BEYOND; i++)
        wait_for_end(pids[i]);
}

static void assert_at_once(int count, void (*function)(void), es_options options)
{
    options.schedulers = SCHEDULERS;
    options.dedicated_thread_limit = DEDICATED;
    expected = count;
    caller = function;
    inside_max = 0;
    gate = eventfd(0, EFD_CLOEXEC);
    play_with(starts_more_than_may_block, &options);
    close(gate);
    assert_int_equal(inside_max, count);
}

static int unset_variables(void **state)
{
    (void)state;
    unsetenv("ES_SPARE_THREADS");
    unsetenv("ES_BLOCKING_THREADS");
    return 0;
}

FIXTURE(unset_variables, NULL)

TEST(test_the_limit_of_spare_threads_can_be_lowered)
{
    assert_at_once(SCHEDULERS + DEDICATED + 3, blocks_its_thread, (es_options){.spare_thread_limit = 3});
}

FIXTURE(NULL, NULL)

TEST(test_the_limit_of_spare_threads_can_be_raised)
{
    const int limit = CALLERS_MAX - SCHEDULERS - DEDICATED;
    assert_at_once(CALLERS_MAX, blocks_its_thread, (es_options){.spare_thread_limit = limit});
    assert_at_once(SCHEDULERS + DEDICATED + SPARES_DEFAULT, blocks_its_thread, (es_options){0});
}

TEST(test_the_limit_of_es_blocking_can_be_lowered_and_raised)
{
    assert_at_once(3, calls_es_blocking, (es_options){.blocking_thread_limit = 3});
    assert_at_once(100, calls_es_blocking, (es_options){.blocking_thread_limit = 100});
    assert_at_once(CALLS_DEFAULT, calls_es_blocking, (es_options){0});
}

TEST(test_a_variable_sets_a_limit_unless_the_option_does)
{
    setenv("ES_SPARE_THREADS", "5", 1);
    setenv("ES_BLOCKING_THREADS", "6", 1);
    assert_at_once(SCHEDULERS + DEDICATED + 5, blocks_its_thread, (es_options){0});
    assert_at_once(6, calls_es_blocking, (es_options){0});
    assert_at_once(SCHEDULERS + DEDICATED + 2, blocks_its_thread, (es_options){.spare_thread_limit = 2});
    assert_at_once(2, calls_es_blocking, (es_options){.blocking_thread_limit = 2});
}

static void assert_refused(const es_options *options, const char *name)
{
    assert_int_equal(es_node_start(options), ES_EINVAL);
    assert_non_null(strstr(es_last_detail(), name));
    assert_non_null(strstr(es_last_detail(), "up to 10000"));
}

FIXTURE(unset_variables, NULL)

TEST(test_a_limit_out_of_range_is_refused_by_its_name)
{
    assert_refused(&(es_options){.spare_thread_limit = -1}, "spare_thread_limit");
    assert_refused(&(es_options){.blocking_thread_limit = 10001}, "blocking_thread_limit");
    setenv("ES_BLOCKING_THREADS", "many", 1);
    assert_refused(NULL, "ES_BLOCKING_THREADS");
    setenv("ES_SPARE_THREADS", "10001", 1);
    assert_refused(NULL, "ES_SPARE_THREADS");
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
