/* tests/platform/thread.c - the state in which a runtime thread starts. The thread notes it, and the test
 * asserts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include "case.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "platform/clock.h"
#include "platform/park.h"
#include "platform/priority.h"
#include "platform/sanitize.h"
#include "platform/thread.h"

static struct report {
    char name[16];
    sigset_t blocked;
    stack_t altstack;
    pid_t id;
} report;

static void write_report(void *argument)
{
    struct report *to = argument;
    pthread_getname_np(pthread_self(), to->name, sizeof to->name);
    pthread_sigmask(SIG_SETMASK, NULL, &to->blocked);
    sigaltstack(NULL, &to->altstack);
    to->id = esi_thread_id();
}

static void test_a_thread_blocks_all_but_faults_and_what_it_was_told(void **state)
{
    (void)state;
    struct esi_thread thread;
    sigset_t wanted, before, after;
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGUSR2);
    pthread_sigmask(SIG_SETMASK, NULL, &before);
    assert_int_equal(esi_thread_open(write_report, &report, "a name that is too long", &wanted, &thread),
                     ES_OK);
    esi_thread_join(&thread);
    assert_string_equal(report.name, "a name that is ");
    assert_int_equal(sigismember(&report.blocked, SIGUSR1), 1);
    assert_int_equal(sigismember(&report.blocked, SIGTERM), 1);
    assert_int_equal(sigismember(&report.blocked, SIGUSR2), 0);
    assert_int_equal(sigismember(&report.blocked, SIGSEGV), 0);
    assert_int_equal(sigismember(&report.blocked, SIGABRT), 0);
    assert_int_not_equal(report.id, esi_thread_id());
    pthread_sigmask(SIG_SETMASK, NULL, &after);
    for (int signal = 1; signal < 32; signal++)
        assert_int_equal(sigismember(&before, signal), sigismember(&after, signal));
}

static void test_a_thread_has_an_alternate_stack_that_holds_a_frame(void **state)
{
    (void)state;
    struct esi_thread thread;
    assert_int_equal(esi_thread_open(write_report, &report, "alt", NULL, &thread), ES_OK);
    esi_thread_join(&thread);
    assert_int_equal(report.altstack.ss_flags, 0);
    assert_true(report.altstack.ss_size >= (size_t)sysconf(_SC_SIGSTKSZ) + (16u << 10));
}

static void test_removing_an_alternate_stack_brings_back_the_one_before(void **state)
{
    (void)state;
    struct esi_altstack altstack;
    stack_t before, after;
    sigaltstack(NULL, &before);
    assert_int_equal(esi_thread_altstack_install(&altstack), ES_OK);
    esi_thread_altstack_remove(&altstack);
    sigaltstack(NULL, &after);
    assert_int_equal(before.ss_flags, after.ss_flags);
    if (!(before.ss_flags & SS_DISABLE))
        assert_ptr_equal(before.ss_sp, after.ss_sp);
}

static struct esi_park may_end, is_there;

static void stay(void *argument)
{
    *(pid_t *)argument = esi_thread_id();
    esi_park_wake(&is_there);
    esi_park_wait(&may_end, ESI_NO_DEADLINE);
}

/* 0: the kernel does not tell. */
static uint64_t slice_ns_of(pid_t tid)
{
    uint64_t attributes[6] = {0}; /* struct sched_attr */
    return syscall(SYS_sched_getattr, tid, attributes, sizeof attributes, 0) == 0 ? attributes[3] : 0;
}

static void test_the_time_slices_of_another_thread_change_and_its_priority_stays(void **state)
{
    (void)state;
    struct esi_thread thread;
    pid_t tid = 0;
    if (!slice_ns_of(0) || sched_getscheduler(0) != SCHED_OTHER)
        skip_since("time slices need Linux 6.12 and SCHED_OTHER");
    esi_park_init(&may_end);
    esi_park_init(&is_there);
    assert_int_equal(esi_thread_open(stay, &tid, "long", NULL, &thread), ES_OK);
    esi_park_wait(&is_there, ESI_NO_DEADLINE);
    esi_thread_set_slices(tid, ESI_SLICES_USUAL);
    const uint64_t usual_ns = slice_ns_of(tid);
    const int nice = getpriority(PRIO_PROCESS, (id_t)tid);
    esi_thread_set_slices(tid, ESI_SLICES_LONG);
    assert_true(slice_ns_of(tid) > usual_ns);
    assert_int_equal(sched_getscheduler(tid), SCHED_OTHER);
    assert_int_equal(getpriority(PRIO_PROCESS, (id_t)tid), nice);
    esi_thread_set_slices(tid, ESI_SLICES_USUAL);
    assert_int_equal(slice_ns_of(tid), usual_ns);
    esi_park_wake(&may_end);
    esi_thread_join(&thread);
}

static void test_exactly_the_signals_of_faults_are_spared(void **state)
{
    (void)state;
    sigset_t mask;
    sigfillset(&mask);
    esi_thread_spare_faults(&mask);
    for (int n = 1; n < 32; n++) {
        bool is_fault = n == SIGSEGV || n == SIGBUS || n == SIGFPE || n == SIGILL || n == SIGTRAP ||
                        n == SIGSYS || n == SIGABRT;
        assert_int_equal(sigismember(&mask, n), !is_fault);
    }
}

static void test_the_first_and_the_last_signal_can_be_unblocked(void **state)
{
    (void)state;
    struct esi_thread thread;
    sigset_t wanted;
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGHUP);
    sigaddset(&wanted, SIGRTMAX);
    assert_int_equal(esi_thread_open(write_report, &report, "ends", &wanted, &thread), ES_OK);
    esi_thread_join(&thread);
    assert_int_equal(sigismember(&report.blocked, SIGHUP), 0);
    assert_int_equal(sigismember(&report.blocked, SIGRTMAX), 0);
}

/* Notes whether a thread with a policy of the program's choice keeps it. */
static void has_its_own_policy(void *is_kept)
{
    const bool is_batch = sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0}) == 0;
    esi_thread_set_slices(0, ESI_SLICES_LONG);
    *(bool *)is_kept = !is_batch || sched_getscheduler(0) == SCHED_BATCH;
}

static void test_a_thread_with_another_policy_is_left_alone(void **state)
{
    (void)state;
    struct esi_thread thread;
    bool is_kept = false;
    assert_int_equal(esi_thread_open(has_its_own_policy, &is_kept, "batch", NULL, &thread), ES_OK);
    esi_thread_join(&thread);
    assert_true(is_kept);
}

static void asks_about_itself(void *is_blocked)
{
    *(bool *)is_blocked = esi_thread_state_of(esi_thread_id()) != ESI_THREAD_RUNNABLE;
}

static void test_a_thread_that_runs_is_not_blocked_whatever_its_name(void **state)
{
    (void)state;
    struct esi_thread thread;
    bool is_blocked = true;
    assert_int_equal(esi_thread_open(asks_about_itself, &is_blocked, "a) S (b", NULL, &thread), ES_OK);
    esi_thread_join(&thread);
    assert_false(is_blocked);
    assert_int_equal(esi_thread_state_of(-1), ESI_THREAD_UNKNOWN);
}

enum { LOCALS_BYTES = 1 << 20, USABLE_BYTES = 400 << 10 };

/* glibc takes it from each thread's stack. */
static __thread volatile char large_local[LOCALS_BYTES];

static void measures_its_stack(void *size_bytes)
{
    volatile char frame[USABLE_BYTES];
    pthread_attr_t attributes;
    frame[0] = large_local[0];
    large_local[0] = frame[0];
    pthread_getattr_np(pthread_self(), &attributes);
    pthread_attr_getstacksize(&attributes, size_bytes);
    pthread_attr_destroy(&attributes);
}

static void test_a_small_stack_has_space_beside_large_thread_locals(void **state)
{
    (void)state;
    struct esi_thread thread;
    size_t size_bytes = 0;
    if (ESI_ASAN || ESI_TSAN)
        skip_since("with a sanitizer, no stack is small");
    assert_int_equal(esi_thread_open_small(measures_its_stack, &size_bytes, "small", NULL, &thread), ES_OK);
    esi_thread_join(&thread);
    assert_in_range(size_bytes, LOCALS_BYTES + USABLE_BYTES, 2 * LOCALS_BYTES);
}

/* By this name the library recognises heaptrack. */
__attribute__((visibility("default"))) void heaptrack_stop(void);
void heaptrack_stop(void)
{
}

static void test_under_heaptrack_a_thread_keeps_the_shared_descriptors(void **state)
{
    (void)state;
    const int fd = dup(STDERR_FILENO);
    assert_false(esi_thread_unshare_descriptors());
    assert_false(esi_thread_has_own_descriptors());
    assert_int_equal(close(fd), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        /* first, since glibc reuses the larger stacks of joined threads */
        cmocka_unit_test(test_a_small_stack_has_space_beside_large_thread_locals),
        cmocka_unit_test(test_a_thread_blocks_all_but_faults_and_what_it_was_told),
        cmocka_unit_test(test_a_thread_has_an_alternate_stack_that_holds_a_frame),
        cmocka_unit_test(test_removing_an_alternate_stack_brings_back_the_one_before),
        cmocka_unit_test(test_the_time_slices_of_another_thread_change_and_its_priority_stays),
        cmocka_unit_test(test_exactly_the_signals_of_faults_are_spared),
        cmocka_unit_test(test_the_first_and_the_last_signal_can_be_unblocked),
        cmocka_unit_test(test_a_thread_with_another_policy_is_left_alone),
        cmocka_unit_test(test_a_thread_that_runs_is_not_blocked_whatever_its_name),
        cmocka_unit_test(test_under_heaptrack_a_thread_keeps_the_shared_descriptors),
    };
    return cmocka_run_group_tests_name("platform/thread", tests, NULL, NULL);
}
