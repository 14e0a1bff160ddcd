/* tests/surroundings/child_options.c - unusual options of child programs: given twice, or much too large. */
#include <engset/child.h>
#include <engset/port.h>
#include <signal.h>
#include "story.h"

#define ARGUMENTS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* The output of `env` in a child with these changes of its environment. */
static const char *environment_with(const char *const *changes)
{
    static char text[256];
    es_child child;
    memset(text, 0, sizeof text);
    EXPECT(es_child_start(&(es_child_options){.program = "env",
                                              .environment = changes,
                                              .clear_environment = true,
                                              .output = ES_CHILD_PIPE},
                          &child) == ES_OK);
    es_read_exactly(child.output, text, sizeof text - 1, ES_INFINITY);
    EXPECT(es_close(child.output) == ES_OK && es_child_wait(child, ES_INFINITY, NULL) == ES_OK);
    return text;
}

REAL_STORY(of_a_variable_that_is_named_twice_the_last_word_holds, 1, "")
{
    EXPECT(strcmp(environment_with(ARGUMENTS("A=1", "B=1", "A=2", "AA=3")), "B=1\nA=2\nAA=3\n") == 0);
    EXPECT(strcmp(environment_with(ARGUMENTS("A=1", "B=1", "A")), "B=1\n") == 0);
    EXPECT(strcmp(environment_with(ARGUMENTS("A", "A=1")), "A=1\n") == 0);
}

/* The child needs a moment to end in order. */
static void is_left_alone_for(int64_t grace_ms)
{
    char byte;
    int status = -1;
    es_child child;
    EXPECT(es_child_start(
               &(es_child_options){.program = "sh",
                                   .arguments = ARGUMENTS("-c", "trap 'sleep 0.02; exit 7' TERM; echo; "
                                                                "while :; do sleep 0.01; done"),
                                   .output = ES_CHILD_PIPE,
                                   .grace_ms = grace_ms},
               &child) == ES_OK);
    EXPECT(es_read(child.output, &byte, 1, ES_INFINITY) == 1);
    EXPECT(es_child_stop(child) == ES_OK);
    EXPECT(es_child_wait(child, ES_INFINITY, &status) == ES_OK && status == 7);
    es_close(child.output);
}

REAL_STORY(a_grace_time_that_is_too_long_to_count_lasts_for_ever, 1, "")
{
    is_left_alone_for(INT64_C(10000000000000));
    is_left_alone_for(INT64_MAX);
    is_left_alone_for(ES_INFINITY);
}

static int ends_late(const es_simulated_child *child)
{
    (void)child;
    es_trap_exit(true);
    es_receive
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))
            es_sleep(INT64_C(1000) * 3600 * 24 * 365);
    return 7;
}

SIMULATED_STORY(a_simulated_child_is_left_alone_for_a_year, "")
{
    static const int64_t times[] = {INT64_C(10000000000000), INT64_MAX, ES_INFINITY};
    EXPECT(es_simulate_program("late", ends_late) == ES_OK);
    for (int i = 0; i < 3; i++) {
        es_child child;
        int status = -1;
        EXPECT(es_child_start(&(es_child_options){.program = "late", .grace_ms = times[i]}, &child) == ES_OK);
        EXPECT(es_child_stop(child) == ES_OK && es_child_stop(child) == ES_OK);
        EXPECT(es_child_wait(child, ES_INFINITY, &status) == ES_OK && status == 7);
    }
}
