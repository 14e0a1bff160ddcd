/* tests/surroundings/exit_status.c - the exit status is 1 after a supervisor has given up, or a stop was cut
 * short. It is 0 after an orderly end. */
#include <engset.h>
#include "os_process.h"
#include "story.h"

static es_answer brief_init(int *self, es_term args)
{
    (void)self, (void)args;
    return es_with_timeout(es_ok(), 1);
}

static es_answer brief_timeout(int *self)
{
    (void)self;
    return es_stop(es_am_normal);
}

ES_SERVER(brief, int, .init = brief_init, .timeout = brief_timeout);
ES_SUPERVISOR(hopeless, ES_CHILDREN({.id = "brief", ES_START(brief)}));
ES_SUPERVISOR(above_hopeless, ES_CHILDREN({.id = "hopeless", ES_START(hopeless)}));
ES_SUPERVISOR(finishing, .auto_shutdown = ES_SHUTDOWN_ON_ALL,
              ES_CHILDREN({.id = "brief", ES_START(brief), .restart = ES_TRANSIENT, .significant = true}));

static void (*first)(void);

static void run_first(void *unused)
{
    (void)unused;
    first();
}

static void run_node(void)
{
    _exit(es_run(run_first, NULL, &(es_options){.schedulers = 2}));
}

static char said[1 << 14];

static int status_after(void (*body)(void))
{
    first = body;
    const int status = run_os_process(run_node, said, sizeof said);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void links_to_hopeless(void)
{
    es_start_link(&hopeless, 0);
    waits();
}

static void links_to_a_tree(void)
{
    es_start_link(&above_hopeless, 0);
    waits();
}

static void links_through_another_process(void)
{
    es_spawn_link(links_to_hopeless);
    waits();
}

TEST(test_the_status_is_1_when_a_supervisor_gives_up)
{
    assert_int_equal(status_after(links_to_hopeless), 1);
    assert_int_equal(status_after(links_to_a_tree), 1);
    assert_int_equal(status_after(links_through_another_process), 1);
    assert_non_null(strstr(said, "a supervisor gave up"));
}

static void links_to_finishing(void)
{
    es_start_link(&finishing, 0);
    waits();
}

static void outlives_hopeless(void)
{
    wait_for_end(es_spawn(links_to_hopeless));
}

static void later_exits(void)
{
    outlives_hopeless();
    es_exit(es_am_shutdown);
}

static void later_ends_by_a_link(void)
{
    outlives_hopeless();
    es_spawn_link(exits, es_am_shutdown);
    waits();
}

static void later_gets_sigterm(void)
{
    outlives_hopeless();
    kill(getpid(), SIGTERM);
    waits();
}

TEST(test_the_status_is_0_after_an_orderly_end)
{
    assert_int_equal(status_after(links_to_finishing), 0);
    assert_int_equal(status_after(outlives_hopeless), 0);
    assert_int_equal(status_after(later_exits), 0);
    assert_int_equal(status_after(later_ends_by_a_link), 0);
    assert_int_equal(status_after(later_gets_sigterm), 0);
}

static es_answer slow_init(int *self, es_term args)
{
    (void)self, (void)args;
    es_trap_exit(true);
    return es_ok();
}

static void slow_terminate(int *self, es_term reason)
{
    (void)self, (void)reason;
    es_sleep(ES_INFINITY);
}

ES_SERVER(slow, int, .init = slow_init, .terminate = slow_terminate);
ES_SUPERVISOR(slow_tree, ES_CHILDREN({.id = "slow", ES_START(slow)}));

static void leaves_a_slow_tree(void)
{
    setenv("ES_STOP_MS", "10", 1);
    es_start_link(&slow_tree, 0);
}

TEST(test_the_status_is_1_when_a_tree_does_not_stop_in_time)
{
    assert_int_equal(status_after(leaves_a_slow_tree), 1);
}
