/* limits.c - proves what happens when the system refuses stacks, guards or threads, and that a process
 * leaves no state in its thread. */
#undef _FILE_OFFSET_BITS /* mmap() and mmap64() are two names here */
#include <engset.h>
#include <dlfcn.h>
#include <errno.h>
#include <fenv.h>
#include <locale.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "base/fail.h"
#include "base/probe.h"
#include "platform/sanitize.h"
#include "platform/stack.h"
#include "platform/thread.h"
#include "proc/node/node.h"
#include "proc/schedule/worker.h"
#include "needs.h"
#include "story.h"

ES_ATOMS(ping, pong, ready, an_idler, application_controller);

static void let_the_node_start(void)
{
    while (atomic_load(&esi_node.worker_count) < 2)
        es_yield();
}

/* ---------------------------------------------------------------- no memory for stacks */

static _Atomic(bool) no_stacks;

/* The library calls this, too, since it is linked into this program. With large files it uses the second
 * name. */
void *mmap(void *address, size_t size, int protection, int flags, int fd, off_t offset)
{
    static void *(*real)(void *, size_t, int, int, int, off_t);
    if (!real)
        real = (void *(*)(void *, size_t, int, int, int, off_t))dlsym(RTLD_NEXT, "mmap");
    if (no_stacks && flags & MAP_STACK && flags & MAP_NORESERVE) { /* not the stack of a thread */
        errno = ENOMEM;
        return MAP_FAILED;
    }
    return real(address, size, protection, flags, fd, offset);
}

void *mmap64(void *address, size_t size, int protection, int flags, int fd, off64_t offset)
{
    return mmap(address, size, protection, flags, fd, offset);
}

enum { MANY = 1000 };

static es_pid waiting[100000];
static es_ref watched[100000];

static void waits_here(es_term parent)
{
    es_send(parent, ready);
    waits();
}

/* Starts `count` processes that wait in a function, and returns how many succeeded. The others ended with
 * system_limit. */
static long make_waiting(long count)
{
    long made = 0;
    es_term reason;
    for (long i = 0; i < count; i++) {
        waiting[i] = es_spawn_monitor(&watched[i], waits_here, es_lend(es_self()));
        EXPECT(!es_pid_is_none(waiting[i]));
    }
    for (long i = 0; i < count; i++)
        es_receive {
            es_case(ready)
                made++;
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, es_am_process, ES_ANY, &reason))
                EXPECT(es_is(reason, es_am_system_limit));
        }
    return made;
}

static void end_waiting(long count)
{
    for (long i = 0; i < count; i++)
        es_send_exit(waiting[i], es_am_kill);
    for (long i = 0; i < count; i++)
        wait_for_end(waiting[i]);
    while (there_is(ES_ANY))
        ;
}

REAL_STORY(a_process_that_gets_no_stack_ends_with_system_limit, 1, "RES-02")
{
    let_the_node_start();
    no_stacks = true;
    long made = make_waiting(MANY);
    EXPECT(made < MANY);
    no_stacks = false;
    end_waiting(MANY);
    EXPECT(make_waiting(MANY) == MANY); /* the shortage has left no trace */
    end_waiting(MANY);
}

/* ---------------------------------------------------------------- the top of a node without memory */

typedef struct {
    int unused;
} idler;

static es_answer idler_init(idler *state, es_term args)
{
    (void)state, (void)args;
    return es_ok();
}
ES_SERVER(idler_server, idler, .init = idler_init);

ES_SUPERVISOR(patient_supervisor, ES_CHILDREN({.id = "idler",
                                               ES_START(idler_server, .name = "an_idler"),
                                               .backoff = {.first_ms = 1, .max_ms = 1}}));

static es_pid start_patient(void)
{
    es_pid supervisor = ES_NO_PID;
    EXPECT(es_try_start(ES_WITH(.link = false), &patient_supervisor, es_nil(), &supervisor, NULL) == ES_OK);
    return supervisor;
}

static void await_new_idler(es_pid supervisor, es_pid old)
{
    while (es_is_alive(supervisor) &&
           (es_pid_is_none(es_whereis(an_idler)) || es_pid_equal(es_whereis(an_idler), old)))
        es_sleep(1);
    EXPECT(es_is_alive(supervisor));
}

static es_pid controller_now(void)
{
    EXPECT(es_application_unload("none") == ES_ENOTFOUND);
    return es_whereis(application_controller);
}

static void tops_wait_for_stacks(void)
{
    const es_pid supervisor = start_patient(), controller = controller_now(), old = es_whereis(an_idler);
    no_stacks = true;
    EXPECT(make_waiting(MANY) < MANY);
    es_send_exit(old, es_am_kill);
    es_send(controller, ES_TUPLE(es_am_DOWN, es_make_ref(), es_am_process, old, es_am_normal));
    for (int i = 0; i < 100; i++)
        es_yield();
    no_stacks = false;
    end_waiting(MANY);
    await_new_idler(supervisor, old);
    EXPECT(es_pid_equal(controller_now(), controller));
}

CASE(a_supervisor_and_the_application_controller_wait_for_a_stack, 1, "RES-02")
{
    story_begin(tops_wait_for_stacks);
    story_check(es_run(story_first, NULL, &(es_options){.schedulers = 1}), "real node", 0);
}

static es_pid starved;
static int refusals_left;

static bool starves(void)
{
    return es_pid_equal(es_self(), starved) && refusals_left-- > 0;
}

static void starve(es_pid process)
{
    starved = process;
    refusals_left = 20;
    esi_fail_by(starves);
}

SIMULATED_STORY(a_supervisor_waits_for_the_memory_of_its_back_off, "RES-01")
{
    const es_pid supervisor = start_patient(), old = es_whereis(an_idler);
    starve(supervisor);
    es_send_exit(old, es_am_kill);
    es_sleep(1000);
    esi_fail_by(NULL);
    await_new_idler(supervisor, old);
}

SIMULATED_STORY(the_application_controller_waits_for_the_memory_of_an_answer, "RES-01")
{
    const es_pid controller = controller_now();
    starve(controller);
    const es_err error = es_application_unload("none");
    esi_fail_by(NULL);
    EXPECT(error == ES_ENOTFOUND);
    EXPECT(es_is_alive(controller));
}

/* ---------------------------------------------------------------- many stacks */

/* Without a guard, this would write to the neighbouring stack. */
static int digs(int depth)
{
    volatile char room[4000];
    room[0] = (char)depth;
    return depth > 1000000 ? 0 : digs(depth + 1) + room[0];
}

static void overflows(void)
{
    digs(0);
}

static void a_guard_is_there(void)
{
    es_ref ref;
    es_pid p = es_spawn_monitor(&ref, overflows);
    EXPECT(got_down(ref, p, ES_TUPLE(es_am_signal, es_am_stack_overflow, ES_ANY)));
}

static long how_many(void)
{
    return ESI_ASAN || ESI_TSAN ? 10000 : 100000; /* the sanitizers make each stack four times as large */
}

static void play_crowd(void (*body)(void))
{
    need_processes(how_many());
    play_real(body);
}

STORY_WITH(a_hundred_thousand_wait_inside_a_function, 1, "RES-03", play_crowd)
{
    long made = make_waiting(how_many());
    if (esi_stack_guard_kind() == ESI_GUARD_MADVISE)
        EXPECT(made == how_many());
    EXPECT(made > 10000 - 1);
    end_waiting(how_many());
}

/* Guards that are mappings. The kernel limits their number; below that limit every stack has a guard. */
STORY_WITH(where_guards_are_mappings_there_is_a_clear_limit, 1, "RES-03", play_crowd)
{
    enum { GUARDS = 5000 };
    enum esi_guard_kind before = esi_stack_guard_kind();
    esi_stack_guard_use(ESI_GUARD_MPROTECT, GUARDS);
    long made = make_waiting(how_many());
    /* Other stacks had guards before. */
    EXPECT(made > GUARDS / 2 && made <= GUARDS + 200 * (long)before + 2000);
    end_waiting(how_many());
    a_guard_is_there();
    esi_stack_guard_use(before, 0);
}

/* ---------------------------------------------------------------- no new threads */

/* No address space has room for a stack of this size: pthread_create() returns EAGAIN. */
static void threads_fail(bool fail)
{
    static pthread_attr_t usual;
    pthread_attr_t huge;
    if (!fail) {
        assert_int_equal(pthread_setattr_default_np(&usual), 0);
        return;
    }
    assert_int_equal(pthread_getattr_default_np(&usual), 0);
    assert_int_equal(pthread_getattr_default_np(&huge), 0);
    assert_int_equal(pthread_attr_setstacksize(&huge, (size_t)1 << 47), 0);
    assert_int_equal(pthread_setattr_default_np(&huge), 0);
    pthread_attr_destroy(&huge);
}

static void blocks_its_thread(void)
{
    struct timespec long_time = {.tv_nsec = 300000000};
    while (nanosleep(&long_time, &long_time) != 0)
        ;
}

static void notes(void *block)
{
    *(int *)block = 1;
}

static void answers(void)
{
    es_pid from;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(ping, &from))
                es_send(from, pong);
        }
}

static void lives_without_new_threads(void)
{
    int done_here = 0;
    es_ref ref;
    let_the_node_start();
    threads_fail(true);
    es_pid server = es_spawn(answers);
    es_pid p = es_spawn_monitor(
        &ref, blocks_its_thread); /* only the other thread can take over its scheduler's work */
    for (int i = 0; i < 1000; i++) {
        es_send(server, ES_TUPLE(ping, es_self()));
        EXPECT(got(pong));
    }
    EXPECT(got_down(ref, p, es_am_normal));
    EXPECT(es_blocking(notes, &done_here, sizeof done_here, ES_INFINITY) == ES_OK && done_here == 1);
    threads_fail(false);
}

REAL_STORY(without_new_threads_the_node_goes_on_with_those_it_has, 1, "RES-05")
{
    lives_without_new_threads();
}

CASE(without_any_thread_a_node_does_not_start, 1, "RES-05")
{
    threads_fail(true);
    es_err error = es_node_start(&(es_options){.schedulers = 2});
    threads_fail(false);
    assert_true(error == ES_ELIMIT || error == ES_EOS || error == ES_ENOMEM);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 2}), ES_OK);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
}

/* ---------------------------------------------------------------- the state of a thread */

enum { VISITORS = 8, TURNS = 200 };

static locale_t
    comma; /* A locale with another decimal point may not be installed. So the test compares handles. */
static locale_t usual;

/* Asks the kernel: pthread_sigmask() reports the mask of the process, not that of its thread. */
static bool thread_blocks(int number)
{
    sigset_t mask;
    sigemptyset(&mask);
    EXPECT(syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, sizeof(uint64_t)) == 0);
    return sigismember(&mask, number);
}

/* Is the thread in the state in which every process should find it? */
static bool is_as_usual(void)
{
    double third = 1.0 / 3.0;
    volatile double n = 1.0, d = 3.0;
    return uselocale((locale_t)0) == usual && thread_blocks(SIGUSR2) && fegetround() == FE_TONEAREST &&
           n / d == third;
}

static bool is_mine(int number)
{
    return uselocale((locale_t)0) == comma && !thread_blocks(SIGUSR2) && fegetround() == FE_UPWARD &&
           errno == number;
}

/* The write is volatile: gcc omits a plain last store, although it would fault. Several processes try it
 * at once, and none of them succeeds: that is no race. */
static __attribute__((noinline, no_sanitize("thread"))) void raise_a_fault(void)
{
    static const int fixed = 1;
    *(volatile int *)(uintptr_t)&fixed = 2;
}

static void sets_all(es_term argument)
{
    int number = 0;
    sigset_t mask;
    EXPECT(es_match(argument, &number));
    sigemptyset(&mask);
    sigaddset(&mask, SIGUSR2); /* the node's threads have blocked all signals that they can */
    EXPECT(pthread_sigmask(SIG_UNBLOCK, &mask, NULL) == 0);
    EXPECT(uselocale(comma) == usual);
    EXPECT(fesetround(FE_UPWARD) == 0);
    for (int i = 0; i < TURNS; i++) {
        errno = number;
        if (i % 2)
            es_yield();
        else
            es_sleep(0);
        EXPECT(is_mine(number));
    }
    if (number % 3 == 0)
        es_exit(es_am_kill);
    if (number % 3 == 1)
        raise_a_fault(); /* a signal handler ends this process */
}

static void finds_all_as_usual(void)
{
    for (int i = 0; i < TURNS; i++) {
        EXPECT(is_as_usual());
        errno = 0;
        es_yield();
        EXPECT(errno == 0);
    }
}

static void one_after_the_other(void)
{
    es_ref refs[2 * VISITORS];
    usual = uselocale((locale_t)0);
    comma = newlocale(LC_NUMERIC_MASK, "C.UTF-8", (locale_t)0);
    EXPECT(comma != (locale_t)0 && comma != usual);
    for (int i = 0; i < VISITORS; i++) {
        es_spawn_monitor(&refs[2 * i], sets_all, es_lend(ES_T(i)));
        es_spawn_monitor(&refs[2 * i + 1], finds_all_as_usual);
    }
    for (int i = 0; i < 2 * VISITORS; i++)
        EXPECT(got(ES_TUPLE(es_am_DOWN, refs[i], ES_ANY, ES_ANY, ES_ANY)));
    es_ref last;
    /* The thread is clean also when no other process is left. */
    es_pid p = es_spawn_monitor(&last, finds_all_as_usual);
    EXPECT(got_down(last, p, es_am_normal));
    freelocale(comma);
}

REAL_STORY(what_a_process_sets_in_its_thread_goes_with_it_alone, 1, "RES-10")
{
    one_after_the_other();
}

static void blocks_all_and_faults(void)
{
    sigset_t all;
    sigfillset(&all);
    EXPECT(pthread_sigmask(SIG_SETMASK, &all, NULL) == 0);
    es_sleep(1);
    EXPECT(pthread_sigmask(SIG_SETMASK, NULL, &all) == 0 && sigismember(&all, SIGUSR2) == 1);
    raise_a_fault();
}

REAL_STORY(a_process_that_blocks_all_signals_still_ends_alone_by_its_fault, 1, "RES-10")
{
    es_ref end;
    es_spawn_monitor(&end, blocks_all_and_faults);
    EXPECT(got(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, ES_TUPLE(es_am_signal, ES_ANY, ES_ANY))));
}

/* ---------------------------------------------------------------- the end of a turn in a spawn */

static int pids_returned, children_begun;

static void counts_itself(void)
{
    children_begun++;
}

static void spawns_for_ever(void)
{
    for (;;) {
        const es_pid pid = es_spawn(counts_itself);
        pids_returned += !es_pid_is_none(pid);
    }
}

SIMULATED_STORY(a_process_that_is_killed_has_got_the_pid_of_each_child, "")
{
    pids_returned = children_begun = 0;
    const es_pid parent = es_spawn(spawns_for_ever);
    while (children_begun == 0)
        es_yield();
    es_send_exit(parent, es_am_kill);
    es_sleep(1000);
    EXPECT(children_begun == pids_returned);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_process_that_gets_no_stack_ends_with_system_limit),
        cmocka_unit_test(a_supervisor_and_the_application_controller_wait_for_a_stack),
        cmocka_unit_test(a_supervisor_waits_for_the_memory_of_its_back_off),
        cmocka_unit_test(the_application_controller_waits_for_the_memory_of_an_answer),
        cmocka_unit_test(a_hundred_thousand_wait_inside_a_function),
        cmocka_unit_test(where_guards_are_mappings_there_is_a_clear_limit),
        cmocka_unit_test(without_new_threads_the_node_goes_on_with_those_it_has),
        cmocka_unit_test(without_any_thread_a_node_does_not_start),
        cmocka_unit_test(what_a_process_sets_in_its_thread_goes_with_it_alone),
        cmocka_unit_test(a_process_that_blocks_all_signals_still_ends_alone_by_its_fault),
        cmocka_unit_test(a_process_that_is_killed_has_got_the_pid_of_each_child),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
