/* tests/surroundings/no_stack.c - where guards are mappings, the log warns before stacks run out. A process that
 * gets no stack has a crash report, and one that waits for a stack says so. */
#include <engset.h>
#include <sys/resource.h>
#include "expect.h"
#include "os_process.h"
#include "platform/stack.h"
#include "substring.h"

ES_ATOMS(ready, root);

enum { GUARDS = 1000 };

static char said[1 << 18];
static void (*first)(void);

static void run_node(void)
{
    esi_stack_guard_use(ESI_GUARD_MPROTECT, GUARDS);
    story_begin(first);
    const int status = es_run(story_first, NULL, &(es_options){.schedulers = 1});
    fputs(story_notes.first, stdout);
    fflush(stdout);
    _exit(status != 0 || story_notes.failures > 0);
}

static void play_and_read_log(void (*body)(void))
{
    first = body;
    fflush(stdout);
    assert_int_equal(run_os_process(run_node, said, sizeof said), 0);
}

static void holds_a_stack(es_term parent)
{
    es_send(parent, ready);
    waits();
}

/* Starts processes that wait with a stack, until `count` do or one gets none. Returns how many wait. Each end
 * must reach both a link and a monitor. */
static int hold_stacks(int count)
{
    es_trap_exit(true);
    for (int i = 0; i < count; i++) {
        es_ref ref;
        const es_pid pid = es_spawn_opt(ES_WITH(.link = true, .monitor = &ref), holds_a_stack, es_self());
        es_receive {
            es_case(ready)
                continue;
            es_case(ES_TUPLE(es_am_EXIT, pid, es_am_system_limit)) {
                EXPECT(got_down(ref, pid, es_am_system_limit));
                return i;
            }
        }
    }
    return count;
}

static void holds_half(void)
{
    EXPECT_INT(hold_stacks(GUARDS / 2), GUARDS / 2);
}

static void holds_most(void)
{
    EXPECT_INT(hold_stacks(GUARDS * 88 / 100), GUARDS * 88 / 100);
}

static void holds_all(void)
{
    EXPECT(hold_stacks(2 * GUARDS) <= GUARDS);
}

TEST(test_the_log_names_the_limit_once_before_a_process_ends)
{
    play_and_read_log(holds_half);
    assert_string_equal(said, "");
    play_and_read_log(holds_most);
    assert_int_equal(text_count(said, "stack guards that vm.max_map_count allows"), 1);
    assert_int_equal(text_count(said, "E0101"), 0);
}

TEST(test_a_process_without_a_guard_has_a_report_with_cause_and_way_out)
{
    play_and_read_log(holds_all);
    assert_int_equal(text_count(said, "(holds_a_stack) crashed: system_limit"), 1);
    assert_int_equal(text_count(said, "it got no stack: a guard needs memory mappings"), 1);
    assert_non_null(strstr(strstr(said, "it got no stack"), "sysctl -w vm.max_map_count"));
}

/* Nothing more can be mapped then, also not for the report or the log. */
static void asks_for_more_than_the_address_space(void)
{
    struct rlimit before;
    es_ref ref;
    EXPECT(getrlimit(RLIMIT_AS, &before) == 0);
    const es_pid pid = es_spawn_opt(ES_WITH(.monitor = &ref, .stack_size_bytes = ESI_STACK_MAX), returns);
    EXPECT(setrlimit(RLIMIT_AS, &(struct rlimit){1 << 20, before.rlim_max}) == 0);
    EXPECT(got_down(ref, pid, es_am_system_limit));
    EXPECT(setrlimit(RLIMIT_AS, &before) == 0);
}

TEST(test_a_process_without_address_space_has_a_report_with_that_cause)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer needs a large address space");
    play_and_read_log(asks_for_more_than_the_address_space);
    assert_int_equal(text_count(said, "crashed: system_limit"), 1);
    assert_int_equal(text_count(said, "got no stack: there is no memory or address space"), 1);
}

static es_answer idler_init(int *self, es_term args)
{
    (void)self, (void)args;
    return es_ok();
}

ES_SERVER(idler, int, .init = idler_init);
ES_SUPERVISOR(patient, ES_CHILDREN({.id = "idler", ES_START(idler)}));

static void gives_the_supervisor_work(void)
{
    const es_pid supervisor = es_start(&patient, 0);
    EXPECT(es_register(root, supervisor) == ES_OK);
    holds_all();
    es_send(supervisor, ready);
    for (int i = 0; i < 100; i++) /* the one scheduler tries it each time */
        es_yield();
    EXPECT(es_is_alive(supervisor));
}

TEST(test_a_supervisor_that_waits_for_a_stack_says_so)
{
    play_and_read_log(gives_the_supervisor_work);
    const char *const line = strstr(said, "this process waits for a stack");
    assert_non_null(line);
    assert_non_null(strstr(line, "vm.max_map_count"));
    assert_non_null(memmem(line - 30, 30, " root <", 7));
}
