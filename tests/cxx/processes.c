/* processes.c - processes that call C++: each keeps its own exceptions, and one that nobody catches ends its
 * process. Without cmocka, which has no static library.
 *
 * Usage: processes [MODULE [unmarked]]
 * exceptions.cpp is linked into the program, or is in MODULE, which a process loads. */
#include <dlfcn.h>
#include <semaphore.h>
#include <sys/wait.h>
#include <unistd.h>
#include <engset.h>
#include "exceptions.h"

#pragma weak cxx_functions

static const struct cxx *cxx;
static const char *module_path;
static bool has_faults = true; /* a fault in exceptions.cpp ends only its process */
static _Atomic int failures;

#define CHECK(condition) check((condition), #condition, __LINE__)

static void check(bool holds, const char *what, int line)
{
    if (holds)
        return;
    printf("processes.c:%d: %s\n", line, what);
    failures++;
}

static void check_has(const char *text, const char *part, int line)
{
    if (!strstr(text, part))
        printf("%s\n", text);
    check(strstr(text, part) != NULL, part, line);
}

/* Waits for the end of a process, and returns its reason as text. */
static const char *reason_of(es_ref monitor)
{
    static char text[1000];
    es_term reason;
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            es_print(text, sizeof text, reason);
    return text;
}

static const char *run_process(void (*function)(void))
{
    es_ref monitor;
    es_spawn_opt(ES_WITH(.monitor = &monitor, .stack_size_bytes = 32 << 10), function);
    return reason_of(monitor);
}

static void receive_ok(void)
{
    es_receive
        es_case(es_am_ok) {
        }
}

static void check_clean(void)
{
    CHECK(cxx->is_clean());
}

/* ---- waits ---- */

static es_pid first;
static void (*way_to_wait)(void);

static void wait_by_receive(void)
{
    es_send(first, es_am_ok); /* the thread switches directly to that process */
    receive_ok();
}

static void wait_by_hibernation(void)
{
    es_send(first, es_am_ok);
    es_hibernate();
    receive_ok();
}

static void wait_by_yields(void)
{
    es_send(first, es_am_ok);
    for (bool is_done = false; !is_done; es_yield()) {
        es_receive {
            es_case(es_am_ok)
                is_done = true;
            es_after(0) {
            }
        }
    }
}

static void waits_there(void *unused)
{
    (void)unused;
    wait_by_receive();
}

static void wait_on_a_big_stack(void)
{
    CHECK(es_on_big_stack(1 << 20, waits_there, NULL) == ES_OK);
}

static void waits_in_catch(const int *number)
{
    check_clean();
    CHECK(cxx->in_catch(*number, way_to_wait) == *number);
    check_clean();
}

static void waits_in_unwinding(const int *unused)
{
    (void)unused;
    check_clean();
    CHECK(cxx->in_unwinding(way_to_wait) == 1);
    check_clean();
}

/* The processes go on in the order in which they began to wait, so a stack of exceptions would not do. */
static void test_a_process_that_waits_keeps_its_exceptions(void)
{
    void (*const ways[])(void) = {wait_by_receive, wait_by_hibernation, wait_by_yields, wait_on_a_big_stack};
    for (size_t way = 0; way < sizeof ways / sizeof *ways; way++) {
        static const int numbers[] = {10, 11, 12, 13};
        es_pid pids[4];
        es_ref monitors[4];
        way_to_wait = ways[way];
        for (int i = 0; i < 4; i++) {
            pids[i] =
                es_spawn_monitor(&monitors[i], i % 2 ? waits_in_unwinding : waits_in_catch, &numbers[i]);
            receive_ok();
            check_clean();
        }
        for (int i = 0; i < 4; i++) {
            es_send(pids[i], es_am_ok);
            check_has(reason_of(monitors[i]), "normal", __LINE__);
        }
    }
}

static sem_t has_moved;

static void blocks_the_thread(void)
{
    while (sem_wait(&has_moved) != 0)
        ;
    check_clean();
}

static es_ref blocker;

/* The node has one scheduler, which a spare thread takes over. */
static void move_to_another_thread(void)
{
    pthread_t before = pthread_self();
    es_spawn_monitor(&blocker, blocks_the_thread);
    while (pthread_equal(before, pthread_self()))
        es_sleep(1);
    sem_post(&has_moved);
}

static void test_exceptions_move_to_another_thread(void)
{
    sem_init(&has_moved, 0, 0);
    CHECK(cxx->in_catch(5, move_to_another_thread) == 5);
    check_has(reason_of(blocker), "normal", __LINE__);
}

/* ---- ends ---- */

static void (*way_to_end)(void);
static volatile bool is_never_set;

static void end_by_exit(void)
{
    es_exit(es_am_shutdown);
}

static void end_by_fault(void)
{
    static int *volatile nowhere;
    *nowhere = 0;
}

static void end_by_abort(void)
{
    abort();
}

static void kills(es_term victim)
{
    es_pid pid;
    if (es_match(victim, &pid))
        es_send_exit(pid, es_am_kill);
}

static void end_by_kill_in_a_wait(void)
{
    es_spawn(kills, es_self());
    es_sleep(ES_INFINITY);
}

static void end_by_kill_in_a_loop(void)
{
    es_spawn(kills, es_self());
    while (!is_never_set)
        ;
}

static void end_by_become(void)
{
    es_become(check_clean);
}

static es_next stops(void *state, es_term message)
{
    (void)state, (void)message;
    check_clean();
    return ES_STOP;
}

static void end_by_react(void)
{
    es_send(es_self(), es_am_ok);
    es_react(stops, NULL);
}

/* A destructor runs in the thread in which the frames were left. */
static void destructor_checks(void *unused)
{
    (void)unused;
    check_clean();
}

static void ends_in_catch(void)
{
    CHECK(es_own(&way_to_end, destructor_checks) == ES_OK);
    cxx->in_catch(1, way_to_end);
    CHECK(!"it has not ended");
}

static void ends_in_unwinding(void)
{
    CHECK(es_own(&way_to_end, destructor_checks) == ES_OK);
    cxx->in_unwinding(way_to_end);
    CHECK(!"it has not ended");
}

static void end_in_each_place(void (*way)(void))
{
    way_to_end = way;
    run_process(ends_in_catch);
    check_clean();
    run_process(ends_in_unwinding);
    check_clean();
}

static void test_a_process_that_ends_leaves_no_exception_to_the_next(bool is_static)
{
    void (*const ways[])(void) = {end_by_exit, end_by_abort, end_by_kill_in_a_wait, end_by_become,
                                  end_by_react};
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++)
        end_in_each_place(ways[i]);
    if (is_static)
        return;
    end_in_each_place(end_by_fault);
    end_in_each_place(end_by_kill_in_a_loop);
}

/* ---- exceptions that nobody catches, and reports ---- */

static char report[8192];

static void read_all(int fd, char *text, size_t size)
{
    size_t length = 0;
    for (ssize_t got; (got = read(fd, text + length, size - 1 - length)) > 0;)
        length += (size_t)got;
    text[length] = '\0';
}

static void load(void)
{
    void *module = module_path ? dlopen(module_path, RTLD_NOW) : NULL;
    cxx = module ? dlsym(module, "cxx_functions") : &cxx_functions;
    if (!cxx) {
        printf("%s\n", dlerror());
        exit(1);
    }
    if (module && !has_faults)
        CHECK(es_contain(strrchr(module_path, '/') + 1) == ES_OK);
}

/* Runs `function` in an OS process of its own, and keeps its stderr in `report`. Returns the wait status. */
static int run_apart(int (*function)(void))
{
    int ends[2], status = -1;
    fflush(stdout);
    pid_t child = pipe(ends) == 0 ? fork() : -1;
    if (child < 0)
        return status;
    if (child == 0) {
        dup2(ends[1], STDERR_FILENO);
        failures = 0;
        exit(function() || failures);
    }
    close(ends[1]);
    read_all(ends[0], report, sizeof report);
    close(ends[0]);
    waitpid(child, &status, 0);
    return status;
}

#define ENDS_AS(function, reason) (check_has(run_process(cxx->function), reason, __LINE__), check_clean())

static void crashes(void *unused)
{
    (void)unused;
    load();
    ENDS_AS(throw_standard, "{nocatch,<<\"std::runtime_error\">>,<<\"the card was refused by the bank, which "
                            "gave no reason for that at all\">>}");
    ENDS_AS(throw_in_libstdcxx, "{nocatch,<<\"std::out_of_range\">>,<<\"vector::");
    ENDS_AS(throw_int, "{nocatch,<<\"int\">>,<<>>}");
    ENDS_AS(throw_virtual_base, "{nocatch,<<\"shop::sold_out\">>,<<\"no apples\">>}");
    CHECK(cxx->living_count() == 0);
    ENDS_AS(throw_again, "{nocatch,<<\"std::logic_error\">>,<<\"from another thread\">>}");
    ENDS_AS(throw_in_noexcept, "{nocatch,<<\"std::runtime_error\">>,<<\"the card");
    if (!has_faults)
        return;
    ENDS_AS(fault_in_method, "{signal,sigsegv,<<\"shop::basket::add");
    ENDS_AS(fault_in_long_name, "{signal,sigsegv,<<\"shop::count<...>");
}

static int run_crashes(void)
{
    return es_run(crashes, NULL, &(es_options){.schedulers = 1});
}

static void test_an_exception_that_nobody_catches_ends_its_process(bool is_static)
{
    CHECK(run_apart(run_crashes) == 0);
    check_has(report, "crashed: {nocatch,", __LINE__);
    check_has(report,
              "std::runtime_error: the card was refused by the bank, which gave no reason for that at all\n",
              __LINE__);
    if (is_static) /* the linker leaves out the index of the tables for unwinding */
        return;
    check_has(report, "  at              shop::basket::pay", __LINE__);
    CHECK(!strstr(report, "pay()"));
    CHECK(!strstr(report, "_Z"));
}

static void do_nothing(void)
{
}

static void end_by_failure(void)
{
    es_exit(es_am_timeout);
}

static void throws_below_an_object(void)
{
    cxx->with_object(cxx->throw_standard, way_to_end);
}

static void crashes_below_an_object(void *unused)
{
    (void)unused;
    load();
    run_process(throws_below_an_object);
}

static int run_crash_below_an_object(void)
{
    return es_run(crashes_below_an_object, NULL, &(es_options){.schedulers = 1});
}

static void test_the_report_has_the_exception_and_its_line_even_if_a_destructor_exits(bool is_static)
{
    void (*const ways[])(void) = {do_nothing, end_by_failure};
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        way_to_end = ways[i];
        CHECK(run_apart(run_crash_below_an_object) == 0);
        check_has(report, "std::runtime_error: the card was refused", __LINE__);
        if (!is_static)
            check_has(report, "  at              shop::basket::pay", __LINE__);
    }
}

static void (*handler_before)(void);

static void own_handler(void)
{
    fputs("the program's own handler\n", stderr);
    handler_before();
}

static void throws_with_own_handler(void *unused)
{
    (void)unused;
    if (!cxx) {
        load();
        handler_before = cxx->set_terminate(own_handler);
    }
    ENDS_AS(throw_int, "{nocatch,");
}

static int run_with_own_handler(void)
{
    if (!module_path) {
        load();
        handler_before = cxx->set_terminate(own_handler);
    }
    return es_run(throws_with_own_handler, NULL, NULL);
}

static void test_a_terminate_handler_of_the_program_runs_and_may_call_the_one_before(void)
{
    CHECK(run_apart(run_with_own_handler) == 0);
    check_has(report, "the program's own handler", __LINE__);
}

static void *thread_throws(void *unused)
{
    cxx->throw_standard();
    return unused;
}

static void starts_a_thread_that_throws(void *unused)
{
    pthread_t thread;
    load();
    if (pthread_create(&thread, NULL, thread_throws, unused) == 0)
        pthread_join(thread, NULL);
}

static int run_thread_that_throws(void)
{
    return es_run(starts_a_thread_that_throws, NULL, NULL);
}

static void test_an_exception_in_a_thread_outside_the_runtime_ends_the_program(void)
{
    int status = run_apart(run_thread_that_throws);
    CHECK(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    check_has(report, "the card was refused", __LINE__);
}

/* ---- a node that the program's loop drives ---- */

static bool has_run;

static void runs_in_the_loop(void)
{
    check_clean();
    es_yield();
    has_run = true;
}

static void step(void)
{
    es_spawn(runs_in_the_loop);
    while (!has_run)
        es_loop_step(1000000);
}

static int run_loop_in_catch(void)
{
    if (es_node_start(&(es_options){.is_driven = true}) != ES_OK)
        return 1;
    load();
    CHECK(cxx->in_catch(9, step) == 9);
    return es_node_stop(ES_INFINITY) != ES_OK;
}

static void test_the_exceptions_of_the_programs_loop_stay_its_own(void)
{
    CHECK(run_apart(run_loop_in_catch) == 0);
}

static bool is_pinned(void)
{
    es_info info;
    return es_process_info(es_self(), &info) && info.pinned;
}

static void check_is_pinned(void)
{
    CHECK(is_pinned());
}

static void test_an_exception_leaves_es_blocking(void)
{
    cxx->throw_from_block(check_is_pinned);
    CHECK(!is_pinned());
}

/* ---- exceptions that pass through C ---- */

static int cleanup_count;
static es_pid branch;

static void counts_and_waits(void *unused)
{
    (void)unused;
    es_sleep(1);
    cleanup_count++;
}

static void throws_over_cleanups(void)
{
    es_defer(counts_and_waits, NULL);
    pthread_cleanup_push(counts_and_waits, NULL);
    cxx->throw_int();
    pthread_cleanup_pop(0);
}

static void throws_over_receive(void)
{
    static const char payload[1000];
    es_send(es_self(), es_bytes(payload, sizeof payload));
    es_receive
        es_case(ES_ANY)
            cxx->throw_int();
}

static void sleeps_as_a_branch(es_term parent)
{
    es_send(parent, es_self());
    es_sleep(ES_INFINITY);
}

static void throws_over_par(void)
{
    es_par {
        es_branch(sleeps_as_a_branch, es_self());
        es_receive
            es_case(&branch)
                cxx->throw_int();
    }
}

static void throws_over_blocking(void)
{
    ES_BLOCKING
        cxx->throw_int();
}

static int64_t memory_bytes(void)
{
    es_info info;
    return es_process_info(es_self(), &info) ? info.memory_bytes : -1;
}

static void catches_above_each_block(void)
{
    CHECK(cxx->catches(throws_over_cleanups));
    CHECK(cleanup_count == 2);
    const int64_t before_bytes = memory_bytes();
    CHECK(cxx->catches(throws_over_receive));
    CHECK(memory_bytes() == before_bytes);
    CHECK(cxx->catches(throws_over_par));
    CHECK(!es_is_alive(branch));
    CHECK(cxx->catches(throws_over_blocking));
    CHECK(!is_pinned());
    es_exit(es_am_normal);
}

static void test_an_exception_closes_the_blocks_of_c_code(void)
{
    check_has(run_process(catches_above_each_block), "normal", __LINE__);
    CHECK(cleanup_count == 2);
}

/* ---- the destructors of an exception that nobody catches ---- */

static char steps[16]; /* a letter for each cleanup that has run */

static void note_step(void *letter)
{
    strcat(steps, letter);
}

static void object_dies(void)
{
    es_sleep(1);
    note_step("o");
}

static void throws_in_inner_object(void)
{
    es_defer(note_step, "d");
    cxx->with_object(cxx->throw_virtual_base, object_dies);
}

static void throws_over_all_cleanups(void)
{
    CHECK(es_own("w", note_step) == ES_OK);
    cxx->with_object(throws_in_inner_object, object_dies);
}

static void cleanup_throws(void *unused)
{
    (void)unused;
    throws_in_inner_object();
}

static void exits_with_a_throwing_defer(void)
{
    es_defer(note_step, "1");
    es_defer(cleanup_throws, NULL);
    es_defer(note_step, "2");
    way_to_end();
}

static void end_by_pthread_exit(void)
{
    pthread_exit(NULL);
}

static void exits_below_an_object(void)
{
    cxx->with_object(exits_with_a_throwing_defer, object_dies);
}

static void exits_in_a_destructor(void *unused)
{
    (void)unused;
    cxx->with_object(end_by_exit, object_dies);
}

static void owns_a_throwing_destructor(void)
{
    CHECK(es_own("w", note_step) == ES_OK);
    CHECK(es_own(steps, cleanup_throws) == ES_OK);
    CHECK(es_own(steps, exits_in_a_destructor) == ES_OK);
}

static void throws_on_a_big_stack(void)
{
    CHECK(es_on_big_stack(1 << 20, cleanup_throws, NULL) == ES_OK);
}

static es_answer exiting_cast(int *self, es_term request)
{
    (void)self, (void)request;
    es_defer(note_step, "1");
    es_exit(es_am_shutdown);
}

static void exiting_terminate(int *self, es_term reason)
{
    (void)self, (void)reason;
    throws_in_inner_object();
}
ES_SERVER(exiting_server, int, .cast = exiting_cast, .terminate = exiting_terminate);

static void has_a_throwing_terminate(void)
{
    es_ref monitor;
    es_cast(es_start_monitor(&monitor, &exiting_server, es_am_ok), es_am_ok);
    check_has(reason_of(monitor), "{nocatch,", __LINE__);
}

static void check_steps(void (*function)(void), const char *reason, const char *expected, int line)
{
    steps[0] = '\0';
    check_has(run_process(function), reason, line);
    check(strcmp(steps, expected) == 0, steps, line);
    check(cxx->living_count() == 0, "the exception has leaked", line);
    check_clean();
}

static void test_an_uncaught_exception_runs_each_cleanup_once(void)
{
    check_steps(throws_over_all_cleanups, "{nocatch,<<\"shop::sold_out\">>,<<\"no apples\">>}", "odow",
                __LINE__);
    check_steps(throws_on_a_big_stack, "{nocatch,", "od", __LINE__);
    /* During an exit, the frames above the cleanup stay as they are. */
    way_to_end = end_by_exit;
    check_steps(exits_below_an_object, "shutdown", "2od1", __LINE__);
    way_to_end = end_by_pthread_exit;
    check_steps(exits_below_an_object, "{nocatch,", "2od1", __LINE__);
    check_steps(owns_a_throwing_destructor, "normal", "odw", __LINE__);
    check_steps(has_a_throwing_terminate, "normal", "1od", __LINE__);
}

static es_mutex mutex;

static void object_unlocks(void)
{
    CHECK(es_mutex_unlock(&mutex) == ES_OK);
}

static void throws_under_the_mutex(void)
{
    CHECK(es_mutex_lock(&mutex) == ES_OK);
    cxx->with_object(cxx->throw_int, object_unlocks);
}

static void catches_above_the_mutex(void)
{
    CHECK(cxx->catches(throws_under_the_mutex));
}

static void test_only_an_uncaught_exception_tells_the_next_owner_of_a_mutex(void)
{
    check_has(run_process(throws_under_the_mutex), "{nocatch,", __LINE__);
    CHECK(es_mutex_lock(&mutex) == ES_ECLOSED);
    object_unlocks();
    check_has(run_process(catches_above_the_mutex), "normal", __LINE__);
    CHECK(es_mutex_lock(&mutex) == ES_OK);
    object_unlocks();
}

static void first_process(void *is_static)
{
    first = es_self();
    load();
    test_a_process_that_waits_keeps_its_exceptions();
    test_a_process_that_ends_leaves_no_exception_to_the_next(*(bool *)is_static);
    /* Code without the mark holds a process in its thread. */
    if (has_faults || *(bool *)is_static)
        test_exceptions_move_to_another_thread();
    if (cxx->throw_from_block)
        test_an_exception_leaves_es_blocking();
    test_an_exception_closes_the_blocks_of_c_code();
    test_an_uncaught_exception_runs_each_cleanup_once();
    test_only_an_uncaught_exception_tells_the_next_owner_of_a_mutex();
}

int main(int count, char **arguments)
{
    bool is_static = !dlsym(RTLD_DEFAULT, "gnu_get_libc_version");
    module_path = count > 1 ? arguments[1] : NULL;
    has_faults = !is_static && count <= 2;
    setvbuf(stdout, NULL, _IOLBF, 0);
    setenv("ES_DUMP", "0", 1);
    test_an_exception_that_nobody_catches_ends_its_process(is_static);
    test_the_report_has_the_exception_and_its_line_even_if_a_destructor_exits(is_static);
    test_a_terminate_handler_of_the_program_runs_and_may_call_the_one_before();
    test_an_exception_in_a_thread_outside_the_runtime_ends_the_program();
    test_the_exceptions_of_the_programs_loop_stay_its_own();
    setenv("ES_REPORTS", "0", 1);
    return es_run(first_process, &is_static, &(es_options){.schedulers = 1}) || failures;
}
