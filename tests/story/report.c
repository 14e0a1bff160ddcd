/* report.c - reports about processes that end by an error that the runtime found, or by their own exit. */
#include <engset.h>
#include "as_written.h"
#include "story.h"
#include "base/log.h"
#include "proc/fault/report.h"

#define A_CALL __asm__ volatile("" ::: "memory") /* the call before this does not become a jump */

typedef struct {
    int32_t number;
} frame;
ES_STRUCT(frame, number);

ES_ATOMS(bad_luck);

static char said[16384];
static _Atomic int count;

static void keep(const char *text, size_t length)
{
    snprintf(said, sizeof said, "%.*s\n", (int)length, text);
    atomic_fetch_add(&count, 1);
}

/* Runs `misdeed` in a process that another one monitors, until it has ended. */
static void (*misdeed)(void);
static void monitors(void *unused)
{
    es_ref ref;
    (void)unused;
    es_spawn_monitor(&ref, misdeed);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
    }
}

static void prepare(const char *reports)
{
    if (reports)
        setenv("ES_REPORTS", reports, 1);
    else
        unsetenv("ES_REPORTS");
    esi_report_configure();
    count = 0;
    said[0] = '\0';
    esi_report_set_sink(keep);
}

static void told_of(void (*body)(void), const char *reports)
{
    misdeed = body;
    prepare(reports);
    assert_int_equal(es_run(monitors, NULL, &(es_options){.schedulers = 2}), 0);
    esi_report_set_sink(NULL);
}

static void assert_said(const char *what)
{
    if (!strstr(said, what))
        fail_msg("\"%s\" is missing in:\n%s", what, said);
}

/* ---- places ---- */

static void (*volatile free_it)(void *) = es_free;

static __attribute__((AS_WRITTEN)) void put_back_twice(void)
{
    frame *f = es_new(frame);
    free_it(f);
    free_it(f);
    A_CALL;
}

static __attribute__((AS_WRITTEN)) void has_put_back_twice(void)
{
    put_back_twice();
    A_CALL;
}

static __attribute__((AS_WRITTEN)) void keep_a_pattern(void)
{
    es_keep(ES_ANY);
    A_CALL;
}

static __attribute__((AS_WRITTEN)) void call_with_a_pattern(void)
{
    es_drop(es_call(es_spawn(waits), ES_ANY, 1000));
    A_CALL;
}

static void test_a_report_of_misuse_says_where_it_was(void **state)
{
    (void)state;
    told_of(has_put_back_twice, NULL);
    assert_int_equal(count, 1);
    assert_said("crashed: {double_free,");
    assert_said("\n  at              put_back_twice+0x");
    assert_said("\n  called by       has_put_back_twice+0x");
    assert_said("\n  hint            the memory was freed twice\n");
    told_of(keep_a_pattern, NULL);
    assert_said("crashed: {badarg,keep}\n  at              keep_a_pattern+0x");
    told_of(call_with_a_pattern, NULL);
    assert_said("crashed: {badarg,call}\n  at              call_with_a_pattern+0x");
}

/* ---- a call that became a jump ---- */

static __attribute__((AS_WRITTEN)) void aborts_at_last(void)
{
    void (*volatile leave)(void) = (void (*)(void))es_abort;
#if defined(__x86_64__) && defined(__OPTIMIZE__)
    leave();
#elif defined(__x86_64__)
    /* As an optimizer would write it. The second operand makes the compiler set up a frame. */
    __asm__ volatile("leave\n jmp *%0" ::"r"(leave), "r"(__builtin_frame_address(0)));
#else
    leave();
#endif
}

static void test_a_process_that_left_by_a_jump_is_named_by_its_function(void **state)
{
    (void)state;
    told_of(aborts_at_last, NULL);
    assert_said("\n  at              aborts_at_last+0x");
    assert_said("crashed: {signal,sigabrt,<<\"aborts_at_last+0x");
    assert_null(strstr(said, "esi_process_main"));
}

/* ---- the body of ES_MAIN ---- */

enum misdeed { READS_NULL, EXITS_AT_LAST, FREES_TWICE, FREES_TWICE_AT_LAST };
static enum misdeed of_main;

#define main started_by_es_main
ES_MAIN(args)
{
    frame *f = es_new(frame);
    volatile int *volatile nothing = NULL;
    if (of_main == READS_NULL)
        (void)*nothing;
    if (of_main == EXITS_AT_LAST)
        es_exit(ES_TUPLE(bad_luck, args.count));
    free_it(f);
    if (of_main == FREES_TWICE) {
        free_it(f);
        A_CALL;
    }
    free_it(f);
}
#undef main

static void told_of_main(enum misdeed what, const char *reports)
{
    of_main = what;
    prepare(reports);
    assert_int_equal(started_by_es_main(3, NULL), 1);
    esi_report_set_sink(NULL);
    assert_int_equal(count, 1);
    assert_said(" (ES_MAIN) ");
    assert_said("\n  at              ES_MAIN+0x");
    assert_said("report.c:");
    assert_null(strstr(said, "called by"));
}

static void test_an_error_in_the_body_of_es_main_has_its_place(void **state)
{
    (void)state;
    told_of_main(READS_NULL, NULL);
    assert_said("crashed: {signal,sigsegv,<<\"ES_MAIN+0x");
    told_of_main(FREES_TWICE, NULL);
    assert_said("crashed: {double_free,");
    told_of_main(FREES_TWICE_AT_LAST, NULL);
    assert_said("crashed: {double_free,");
    told_of_main(EXITS_AT_LAST, "all");
    assert_said("exited: {bad_luck,3}");
}

/* ---- memory ---- */

static void takes_too_much(void)
{
    for (int i = 0; i < 1000; i++) {
        char *bytes = es_alloc(1000);
        bytes[0] = 1;
    }
}

static void is_limited(void)
{
    es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = 100000), takes_too_much);
    wait_for_end(pid);
}

static void gets_too_much(void)
{
    waits();
}

static void is_flooded(void)
{
    static const char bytes[48];
    es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = 100000), gets_too_much);
    es_ref ref = es_monitor(pid);
    for (int i = 0; i < 2000; i++)
        es_send(pid, es_bytes(bytes, sizeof bytes));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
    }
}

static __attribute__((AS_WRITTEN)) void receives_too_much(void)
{
    static const char bytes[48];
    for (int i = 0; i < 100; i++)
        es_send(es_self(), es_bytes(bytes, sizeof bytes));
    es_receive
        es_case(go)
            A_CALL;
}

static void floods_itself(void)
{
    es_ref ref = es_monitor(es_spawn_opt(ES_WITH(.memory_limit_bytes = 10000), receives_too_much));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
    }
}

static void test_too_much_memory_is_told_with_its_figures(void **state)
{
    (void)state;
    told_of(is_limited, NULL);
    assert_int_equal(count, 1);
    assert_said("(takes_too_much) crashed: killed\n  at              takes_too_much+0x");
    assert_said("\n  memory          10");
    assert_said(" bytes, its limit is 100000\n");
    assert_said("\n  hint            raise .memory_limit_bytes, or find what it keeps\n");
    told_of(floods_itself, NULL);
    assert_said("(receives_too_much) crashed: killed\n  at              receives_too_much+0x");
    told_of(is_flooded, NULL);
    assert_int_equal(count, 1);
    assert_said("(gets_too_much) crashed: killed\n");
    assert_said(" bytes, its limit is 100000\n");
}

/* ---- exits ---- */

static __attribute__((AS_WRITTEN)) void gives_up(void)
{
    es_exit(ES_TUPLE(bad_luck, 7));
}

static __attribute__((AS_WRITTEN)) void calls_no_process(void)
{
    es_drop(es_call(dead_pid(), go, 1000));
    A_CALL;
}

static void is_done(void)
{
    es_exit(es_am_shutdown);
}

static void gets_a_signal(void)
{
    es_send_exit(es_self(), bad_luck);
}

static void test_exits_are_reported_when_all_reports_are_asked_for(void **state)
{
    (void)state;
    told_of(gives_up, NULL);
    assert_int_equal(count, 0);
    told_of(gives_up, "all");
    assert_int_equal(count, 1);
    assert_said("(gives_up) exited: {bad_luck,7}\n  at              gives_up+0x");
    assert_null(strstr(said, "hint"));
    told_of(calls_no_process, "all");
    assert_int_equal(count, 1);
    assert_said("(calls_no_process) exited: noproc");
    assert_said("\n  at              calls_no_process+0x");
    told_of(is_done, "all");
    told_of(gets_a_signal, "all");
    assert_int_equal(count, 0);
}

/* ---- processes that are told ---- */

static void crashes_when_told(void)
{
    es_receive {
        es_case(go)
            es_keep(ES_ANY);
    }
}

static void has_a_child_that_crashes(void)
{
    es_send(es_spawn(crashes_when_told), go);
    while (!atomic_load(&count))
        es_sleep(1);
}

static void links_and_goes_on(void)
{
    es_trap_exit(true);
    es_pid pid = es_spawn_link(crashes_when_told);
    es_send(pid, go);
    got_exit(pid, ES_ANY);
}

static void test_the_report_names_the_processes_that_are_told(void **state)
{
    (void)state;
    told_of(keep_a_pattern, NULL);
    assert_said("\n  told            1 monitor: <0.1.");
    told_of(has_a_child_that_crashes, NULL);
    assert_said("\n  told            nobody\n");
    told_of(links_and_goes_on, NULL);
    assert_said("\n  told            1 link: <0.2.");
}

/* ---- the first process ---- */

static void keep_line(int level, const char *line, size_t length)
{
    (void)level;
    keep(line, length);
}

static void waits_for_ever(void)
{
    es_receive
        es_case(bad_luck) {
        }
}

/* A linked process is told of the exit. It must not get the memory of the reason, which the report still
 * needs. */
static void ends_linked_with_a_long_reason(void *unused)
{
    (void)unused;
    es_spawn_link(waits_for_ever);
    es_exit(ES_TUPLE(bad_luck, 42));
}

static void the_end_of_the_first_process_is_told_with_its_reason(void **state)
{
    (void)state;
    said[0] = '\0';
    esi_log_set_sink(keep_line);
    int status = es_run(ends_linked_with_a_long_reason, NULL, &(es_options){.schedulers = 2});
    esi_log_set_sink(NULL);
    assert_int_equal(status, 1);
    assert_said("the first process ended, and the node with it: {bad_luck,42}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_end_of_the_first_process_is_told_with_its_reason),
        cmocka_unit_test(test_a_report_of_misuse_says_where_it_was),
        cmocka_unit_test(test_a_process_that_left_by_a_jump_is_named_by_its_function),
        cmocka_unit_test(test_an_error_in_the_body_of_es_main_has_its_place),
        cmocka_unit_test(test_too_much_memory_is_told_with_its_figures),
        cmocka_unit_test(test_exits_are_reported_when_all_reports_are_asked_for),
        cmocka_unit_test(test_the_report_names_the_processes_that_are_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
