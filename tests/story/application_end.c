/* application_end.c - how applications end: during their start, after a crash, and with processes that are
 * left. */
#include <engset/application.h>
#include <engset/server.h>
#include <semaphore.h>
#include <signal.h>
#include <unistd.h>
#include "story.h"
#include "supervise/application.h"
#include "quiet.h"
#include "os_process.h"

ES_ATOMS(crash, r, host, port, none, application_controller);

/* ------------------------------------------------------------ applications and their processes */

/* The events in their order, one letter each. In a simulated world there is one thread. */
static char told[64];

static void tell(char what)
{
    size_t length = strlen(told);
    if (length + 1 < sizeof told)
        told[length] = what;
}

static bool was_told(const char *text)
{
    bool is_so = strcmp(told, text) == 0;
    if (!is_so)
        fprintf(stderr, "expected \"%s\", told was \"%s\"\n", text, told);
    memset(told, 0, sizeof told);
    return is_so;
}

/* The process is named by a letter. It notes that letter when it is up, and the capital letter when it
 * ends. */
typedef struct {
    char name;
} worker;

static es_answer worker_init(worker *self, es_term args)
{
    int64_t name = 0;
    es_trap_exit(true);
    for (int i = 0; i < 3; i++)
        es_yield();
    (void)es_get_int64(args, &name);
    tell(self->name = (char)name);
    return es_ok();
}

static void worker_terminate(worker *self, es_term reason)
{
    (void)reason;
    tell((char)(self->name - 'a' + 'A'));
}
ES_SERVER(worker_server, worker, .init = worker_init, .terminate = worker_terminate);

static sem_t is_deaf;

/* Waits for a message that does not come, and ignores the signal to end. */
static es_answer deaf_init(worker *self, es_term args)
{
    (void)self, (void)args;
    es_trap_exit(true);
    sem_post(&is_deaf);
    waits();
    return es_ok();
}
ES_SERVER(deaf_server, worker, .init = deaf_init);

static es_err waits_in_start(es_term args, es_started *out)
{
    (void)args, (void)out;
    waits();
    return ES_OK;
}

static es_err starts_deaf(es_term args, es_started *out)
{
    (void)args;
    return es_try_start(ES_WITH(.link = true), &deaf_server, 0, &out->pid, &out->info);
}

static es_err one(void)
{
    tell('1');
    es_yield();
    return ES_OK;
}

static es_err two(void)
{
    tell('2');
    es_yield();
    return ES_OK;
}

static es_err waits_in_phase(void)
{
    tell('1');
    waits();
    return ES_OK;
}

static void lower_prepares(void)
{
    tell('<');
}

static void lower_stops(void)
{
    tell('>');
}

static void upper_prepares(void)
{
    tell('(');
    es_yield();
}

static void upper_stops(void)
{
    tell(')');
}

#define CHILD(letter, code)                                 \
    {                                                       \
        .id = letter, ES_START(worker_server, .args = code) \
    }
ES_SUPERVISOR(lower_sup, ES_CHILDREN(CHILD("a", "97"), CHILD("b", "98")));
ES_SUPERVISOR(inner_sup, ES_CHILDREN(CHILD("d", "100"), CHILD("e", "101")));
ES_SUPERVISOR(upper_sup,
              ES_CHILDREN(CHILD("c", "99"), {.id = "i", ES_START(inner_sup), .type = ES_CHILD_SUPERVISOR}));
ES_APPLICATION(lower, .supervisor = &lower_sup, .prep_stop = lower_prepares, .stop = lower_stops);
ES_APPLICATION(upper, .supervisor = &upper_sup, .prep_stop = upper_prepares, .stop = upper_stops,
               ES_PHASES({"one", one}, {"two", two}), .needs = ES_NEEDS("lower"));

/* ------------------------------------------------------------ a program that is told to end */

static int turns; /* the program is told after this many turns */
static bool was_up;
static int64_t took_ns;

static void tells_to_end(es_term first)
{
    es_pid pid = ES_NO_PID;
    (void)es_get_pid(first, &pid);
    for (int i = 0; i < turns; i++)
        es_yield();
    was_up = es_application_runs("upper");
    took_ns = es_now_ns();
    es_send_exit(pid, es_am_shutdown);
}

/* Runs the application as es_application_run() does, but in a simulated world. */
static void runs(void *application)
{
    struct esi_program program = {.application = application};
    es_spawn(tells_to_end, es_self());
    esi_program_main(&program);
    took_ns = es_now_ns() - took_ns;
}

static void told_after(const es_application *application, unsigned long seed, int after)
{
    memset(told, 0, sizeof told);
    turns = after;
    assert_int_equal(es_run_simulated(seed, runs, (void *)(uintptr_t)application, NULL, NULL), 0);
}

static const char *place(char what)
{
    return strchr(told, what);
}

/* Did the processes end in the reverse order of their start, and is none left? */
static bool goes_in_order(void)
{
    char up[8];
    int count = 0;
    for (const char *c = told; *c; c++) {
        if (*c >= 'a' && *c <= 'e')
            up[count++] = *c;
        else if (*c >= 'A' && *c <= 'E' && (count == 0 || up[--count] != *c - 'A' + 'a'))
            return false;
    }
    return count == 0;
}

/* Does `prepares` come before the end of all `workers`, and `stops` after it? Also true if both are
 * missing. */
static bool is_told_both(char prepares, char stops, const char *workers)
{
    const char *first = place(prepares), *last = place(stops);
    if (!first || !last)
        return !first && !last;
    for (; *workers; workers++)
        if (!place(*workers) || place(*workers) < first || place(*workers) > last)
            return false;
    return true;
}

static void check_order(unsigned long seed)
{
    bool is_right = goes_in_order() && is_told_both('<', '>', "AB") && is_told_both('(', ')', "CDE") &&
                    (!place('1') || place('(')) && (!place('(') || place(')') < place('<'));
    if (!is_right)
        fail_msg("seed %lu, told after %d turns: %s", seed, turns, told);
}

CASE(a_program_that_is_told_to_end_at_any_point_of_its_start_ends_in_order, 1, "APP-16")
{
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or(10); seed++) {
        was_up = false;
        for (int after = 0; !was_up; after++) {
            told_after(&upper_application, seed, after);
            check_order(seed);
        }
    }
}

ES_SUPERVISOR(deaf_sup,
              ES_CHILDREN(CHILD("d", "100"), {.id = "x", ES_START(deaf_server), .shutdown_ms = 100}));
ES_SUPERVISOR(above_deaf_sup,
              ES_CHILDREN(CHILD("c", "99"), {.id = "i", ES_START(deaf_sup), .type = ES_CHILD_SUPERVISOR}));
ES_SUPERVISOR(start_sup, ES_CHILDREN(CHILD("c", "99"), {.id = "x", .start = starts_deaf}));
ES_APPLICATION(deaf_child, .supervisor = &above_deaf_sup, .prep_stop = upper_prepares, .stop = upper_stops,
               .needs = ES_NEEDS("lower"));
ES_APPLICATION(deaf_start, .start = waits_in_start, .prep_stop = upper_prepares, .stop = upper_stops,
               .needs = ES_NEEDS("lower"));
ES_APPLICATION(deaf_function, .supervisor = &start_sup, .prep_stop = upper_prepares, .stop = upper_stops,
               .needs = ES_NEEDS("lower"));
ES_APPLICATION(deaf_phase, .supervisor = &inner_sup, ES_PHASES({"waits", waits_in_phase}),
               .prep_stop = upper_prepares, .stop = upper_stops, .needs = ES_NEEDS("lower"));

CASE(a_start_that_hangs_is_cut_short, 1, "APP-13 APP-16")
{
    enum { ENOUGH = 1000, UNREADY_MS = 5000 };
    static const struct {
        const es_application *application;
        const char *told;
        int64_t at_most_ms;
    } rows[] = {
        {&deaf_child_application, "abcdDC<BA>", 100},
        {&deaf_function_application, "abcC<BA>", UNREADY_MS},
        {&deaf_start_application, "ab<BA>", 0},
        {&deaf_phase_application, "abde1(ED)<BA>", 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        told_after(rows[i].application, 1, ENOUGH);
        assert_true(was_told(rows[i].told));
        assert_in_range(took_ns / 1000000, 0, rows[i].at_most_ms + 1);
    }
}

static void starts_deaf_child(void)
{
    es_application_ensure_started("deaf_child", ES_START_TEMPORARY, ES_INFINITY, NULL);
}

CASE(a_node_that_stops_does_not_wait_for_a_start, 1, "")
{
    memset(told, 0, sizeof told);
    sem_init(&is_deaf, 0, 0);
    alarm(60);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    assert_false(es_pid_is_none(es_spawn(starts_deaf_child)));
    sem_wait(&is_deaf);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
    alarm(0);
    assert_non_null(place('<'));
    assert_true(place('D') < place('C'));
}

/* ------------------------------------------------------------ a program of its own */

static int pipe_of_program[2];

static void says(char what)
{
    (void)!write(pipe_of_program[1], &what, 1);
}

static es_err never_comes_up(es_term args, es_started *out)
{
    says('u');
    return waits_in_start(args, out);
}

static void says_that_it_stops(void)
{
    says('p');
}

static void says_that_it_has_stopped(void)
{
    says('s');
}
ES_APPLICATION(below, .supervisor = &lower_sup, .prep_stop = says_that_it_stops,
               .stop = says_that_it_has_stopped);
ES_APPLICATION(never_up, .start = never_comes_up, .needs = ES_NEEDS("below"));

CASE(a_program_that_is_still_starting_stops_on_SIGTERM, 1, "APP-16")
{
    char said[8] = "";
    assert_int_equal(pipe(pipe_of_program), 0);
    const pid_t pid = os_process_fork();
    if (pid == 0) {
        alarm(30);
        _exit(es_application_run(&never_up_application, (es_args){0, NULL}, &(es_options){.schedulers = 2}));
    }
    close(pipe_of_program[1]);
    assert_int_equal(read(pipe_of_program[0], said, 1), 1);
    kill(pid, SIGTERM);
    assert_int_equal(os_process_wait(pid), 0);
    assert_int_equal(read(pipe_of_program[0], said, sizeof said), 2);
    assert_memory_equal(said, "ps", 2);
    close(pipe_of_program[0]);
}

/* ------------------------------------------------------------ crashes */

static void falls(void)
{
    tell('(');
    es_exit(crash);
}

static es_err falls_in_a_phase(void)
{
    es_exit(crash);
}
ES_APPLICATION(clumsy, .supervisor = &inner_sup, .prep_stop = falls, .stop = upper_stops);
ES_APPLICATION(clumsy_phase, .supervisor = &inner_sup, ES_PHASES({"only", falls_in_a_phase}),
               .prep_stop = upper_prepares, .stop = upper_stops);

/* Source: OTP application_master, prep_stop/2. */
SIMULATED_STORY(a_prep_stop_that_crashes_does_not_change_the_order, "APP-05")
{
    memset(told, 0, sizeof told);
    EXPECT(es_application_start("clumsy", ES_START_TEMPORARY, 5000, NULL) == ES_OK);
    EXPECT(es_application_stop("clumsy", 5000) == ES_OK);
    EXPECT(was_told("de(ED)"));
}

SIMULATED_STORY(a_phase_that_crashes_leaves_no_process_behind, "APP-09")
{
    es_term why = es_none();
    memset(told, 0, sizeof told);
    EXPECT(es_application_start("clumsy_phase", ES_START_TEMPORARY, 5000, &why) == ES_ECLOSED &&
           es_is(why, crash));
    EXPECT(was_told("deED"));
}

static es_err stands_alone(es_term args, es_started *out)
{
    (void)args;
    out->pid = es_spawn_link(exits_when_told);
    EXPECT(es_register(r, out->pid) == ES_OK);
    return ES_OK;
}
ES_APPLICATION(alone, .start = stands_alone, .prep_stop = upper_prepares, .stop = upper_stops);

/* Source: OTP application_master, loop_it/4. */
SIMULATED_STORY(a_tree_that_ends_by_itself_has_both_hooks_called, "APP-06")
{
    memset(told, 0, sizeof told);
    EXPECT(es_application_start("alone", ES_START_TEMPORARY, 5000, NULL) == ES_OK);
    tell_to_exit(r, crash);
    while (es_application_runs("alone"))
        es_sleep(1);
    EXPECT(was_told("()"));
}

/* ------------------------------------------------------------ processes that are left */

static es_answer begetter_init(worker *self, es_term args)
{
    (void)self, (void)args;
    return es_pid_is_none(es_spawn(traps_and_waits)) ? es_stop(r) : es_ok();
}
ES_SERVER(begetter_server, worker, .init = begetter_init);
ES_SUPERVISOR(begetter_sup, ES_CHILDREN({.id = "w", ES_START(begetter_server)}));
ES_APPLICATION(begetter, .supervisor = &begetter_sup);

/* Source: OTP application_master, kill_all_procs/0. */
SIMULATED_STORY(a_process_that_is_left_when_an_application_stops_is_killed, "APP-05 APP-14")
{
    EXPECT(es_application_load("begetter") == ES_OK);
    int64_t before = es_processes(NULL, 0);
    EXPECT(es_application_start("begetter", ES_START_TEMPORARY, 5000, NULL) == ES_OK);
    /* Master, supervisor, child, and the process that the child has spawned. */
    EXPECT(es_processes(NULL, 0) == before + 4);
    EXPECT(es_application_stop("begetter", 5000) == ES_OK);
    EXPECT(es_processes(NULL, 0) == before);
}

SIMULATED_STORY(a_start_that_is_given_up_leaves_no_process_behind, "APP-13")
{
    EXPECT(es_application_ensure_started("lower", ES_START_TEMPORARY, 5000, NULL) == ES_OK);
    memset(told, 0, sizeof told);
    int64_t before = es_processes(NULL, 0);
    EXPECT(es_application_start("deaf_child", ES_START_TEMPORARY, 50, NULL) == ES_ETIMEOUT);
    es_sleep(200);
    EXPECT(es_processes(NULL, 0) == before && was_told("cdDC"));
}

SIMULATED_STORY(starting_an_application_that_is_just_ending_waits_for_its_end, "APP-03")
{
    EXPECT(es_application_ensure_started("lower", ES_START_TEMPORARY, 5000, NULL) == ES_OK);
    EXPECT(es_application_start("deaf_child", ES_START_TEMPORARY, 50, NULL) == ES_ETIMEOUT);
    EXPECT(es_application_start("deaf_child", ES_START_TEMPORARY, 5000, NULL) == ES_ETIMEOUT);
}

/* ------------------------------------------------------------ reasons and settings */

static es_err is_taken(es_term args, es_started *out)
{
    (void)args;
    out->info = es_keep(ES_TUPLE(es_am_already_started, es_self()));
    return ES_ECLOSED;
}

static es_err finds_nothing(es_term args, es_started *out)
{
    (void)args;
    out->info = es_keep(ES_TUPLE(es_am_not_found, r));
    return ES_ECLOSED;
}
ES_APPLICATION(taken, .start = is_taken);
ES_APPLICATION(lost, .start = finds_nothing);
ES_APPLICATION(on_taken, .supervisor = &inner_sup, .needs = ES_NEEDS("taken"));

STORY(a_reason_is_the_starts_whatever_it_looks_like, "APP-04")
{
    es_term why = es_none();
    EXPECT(es_application_start("taken", ES_START_TEMPORARY, 5000, &why) == ES_ECLOSED &&
           es_match(why, ES_TUPLE(es_am_already_started, ES_ANY)));
    EXPECT(es_application_start("lost", ES_START_TEMPORARY, 5000, &why) == ES_ECLOSED &&
           es_match(why, ES_TUPLE(es_am_not_found, r)));
    EXPECT(es_application_ensure_started("on_taken", ES_START_TEMPORARY, 5000, NULL) == ES_ECLOSED);
    EXPECT(!es_application_runs("taken") && !es_application_runs("on_taken"));
}
ES_APPLICATION(ill_set, .supervisor = &inner_sup, .env = "#{port => }");

static int64_t memory_of_controller(void)
{
    es_info info = {0};
    es_sleep(1);
    EXPECT(es_process_info(es_whereis(application_controller), &info));
    return info.memory_bytes;
}

SIMULATED_STORY(a_setting_that_is_set_again_and_again_takes_the_room_of_one, "APP-10")
{
    int64_t before = 0;
    es_term value = es_none();
    EXPECT(es_application_set_env("lower", host, none) == ES_OK);
    for (int i = 0; i < 100; i++) {
        EXPECT(es_application_set_env("lower", port, 1000 + i) == ES_OK);
        EXPECT(es_application_start("nobody_home", ES_START_TEMPORARY, 5000, NULL) == ES_ENOTFOUND);
        EXPECT(es_application_load("ill_set") == ES_ESYNTAX);
        if (i == 1)
            before = memory_of_controller();
    }
    EXPECT(memory_of_controller() == before);
    EXPECT(es_application_env("lower", port, &value) == ES_OK && es_match(value, 1099));
    EXPECT(es_application_env("lower", host, &value) == ES_OK && es_is(value, none));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
