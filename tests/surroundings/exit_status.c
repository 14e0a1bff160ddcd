/* tests/surroundings/exit_status.c - the status 0 after a supervisor has given up: the log says so, and names the
 * way out. It says nothing after an orderly end. */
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

/* The node ends with status 0 in each case. */
static bool log_names_the_way_out(void (*body)(void))
{
    static char said[1 << 14];
    first = body;
    assert_int_equal(run_os_process(run_node, said, sizeof said), 0);
    return strstr(said, "a supervisor gave up") && strstr(said, "status is 0") &&
           strstr(said, "ES_APPLICATION_MAIN");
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

TEST(test_the_log_says_that_the_status_is_0_when_a_supervisor_gives_up)
{
    assert_true(log_names_the_way_out(links_to_hopeless));
    assert_true(log_names_the_way_out(links_to_a_tree));
    assert_true(log_names_the_way_out(links_through_another_process));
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

TEST(test_the_log_says_nothing_of_an_orderly_end)
{
    assert_false(log_names_the_way_out(links_to_finishing));
    assert_false(log_names_the_way_out(outlives_hopeless));
    assert_false(log_names_the_way_out(later_exits));
    assert_false(log_names_the_way_out(later_ends_by_a_link));
    assert_false(log_names_the_way_out(later_gets_sigterm));
}
