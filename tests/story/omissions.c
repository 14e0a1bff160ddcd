/* omissions.c - a specification without a required field is rejected with a message that names it. */
#include "expect.h"

#include <engset.h>

static es_err fails(void)
{
    return ES_EBUSY;
}

ES_SUPERVISOR(bare_sup, .intensity = 1);
ES_SUPERVISOR(counted_sup, .child_count = 1);
ES_POOL(empty_pool, .size = 2);

ES_APPLICATION(empty, .version = "1");
ES_APPLICATION(needy, .supervisor = &bare_sup, .needs = ES_NEEDS("empty"));
ES_APPLICATION(idle_phase, .supervisor = &bare_sup, ES_PHASES({.name = "load"}));
ES_APPLICATION(counted_phase, .supervisor = &bare_sup, .phase_count = 1);
ES_APPLICATION(nameless_phase, .supervisor = &bare_sup, ES_PHASES({.run = fails}));

static void expect_failure(es_err error, es_err expected, const char *text)
{
    EXPECT_INT(error, expected);
    EXPECT_TEXT(strstr(es_last_detail(), text) ? text : es_last_detail(), text);
}

static es_err start(const char *name)
{
    return es_application_ensure_started(name, ES_START_TEMPORARY, ES_INFINITY, NULL);
}

SIMULATED_STORY(an_application_names_what_it_lacks, "")
{
    expect_failure(start("empty"), ES_ECLOSED, "set .supervisor or .start");
    expect_failure(start("needy"), ES_ECLOSED, "set .supervisor or .start");
    expect_failure(start("idle_phase"), ES_ECLOSED, "a start phase has no function");
    expect_failure(start("counted_phase"), ES_ECLOSED, "a start phase has no function");
    expect_failure(start("nameless_phase"), ES_ECLOSED, es_strerror(ES_EBUSY));
}

SIMULATED_STORY(a_behaviour_names_what_it_lacks, "")
{
    es_pid pid;
    expect_failure(es_try_start(NULL, &counted_sup, 0, &pid, NULL), ES_ECLOSED, "needs .children");
    expect_failure(es_try_start(NULL, &empty_pool, 0, &pid, NULL), ES_ECLOSED, "needs .worker");
    pid = es_event_start(ES_WITH(.link = true));
    expect_failure(es_event_add(pid, (es_event_which){0}, 0, NULL), ES_EINVAL, "ES_HANDLER");
}

TEST(a_program_whose_application_cannot_start_ends_with_status_1)
{
    char *name = "omissions";
    const es_application nameless = {.supervisor = &bare_sup};
    const es_args args = {1, &name};
    assert_int_equal(es_application_run(&empty_application, args, NULL), 1);
    assert_int_equal(es_application_run(&nameless, args, NULL), 1);
}
