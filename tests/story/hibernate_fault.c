/* hibernate_fault.c - an access to a hibernated stack faults, and the report says why. With both kinds of
 * guards. */
#include <errno.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include "expect.h"
#include "last_run.h"
#include "platform/stack.h"
#include "proc/fault/report.h"
#include "procfs.h"

#define HINT ", which hibernates: make the variable static"

enum { VALUE = 42, GUARD_INSTALL = 102, GUARD_REMOVE = 103 };

static _Atomic(volatile int64_t *) lent;
static enum esi_guard_kind guard_kind;

/* AddressSanitizer might keep the variable outside the stack. */
static __attribute__((no_sanitize("address"))) void lends_and_hibernates(void)
{
    volatile int64_t local = VALUE;
    lent = &local;
    es_hibernate();
    EXPECT_INT(local, VALUE);
    lent = NULL;
}

static es_pid spawn_until(void (*function)(void), es_state state)
{
    const es_pid pid = es_spawn(function);
    for (es_info info; es_process_info(pid, &info) && info.state != state;)
        es_yield();
    return pid;
}

static void wake_and_await(es_pid pid)
{
    const es_ref ref = es_monitor(pid);
    es_send(pid, go);
    EXPECT(got_down(ref, pid, es_am_normal));
}

static void (*story)(void);

static void first_process(void *unused)
{
    (void)unused;
    esi_report_set_sink(NULL);
    story();
    fprintf(stderr, "%s\n", story_notes.failures ? story_notes.first : "all as expected");
}

/* The OS process of the tests has no stacks, so each child may have its own kind of guards. */
static void run(void (*body)(void), enum esi_guard_kind kind)
{
    story = body;
    esi_stack_guard_use(kind, 0);
    run_to_its_end(first_process);
}

static void run_with_both_guards(void (*body)(void), const char *text)
{
    for (int kind = guard_kind; kind <= ESI_GUARD_MPROTECT; kind++) {
        run(body, (enum esi_guard_kind)kind);
        assert_has(outcome.said, "all as expected");
        assert_has(outcome.said, text);
    }
}

/* ---- while it hibernates ---- */

static void reads(void)
{
    es_exit(ES_T((int64_t)*lent));
}

static void writes(void)
{
    *lent = 1;
}

static void access_by_a_process(void)
{
    es_ref ref;
    const es_pid owner = spawn_until(lends_and_hibernates, ES_STATE_HIBERNATED);
    const es_pid user = es_spawn_monitor(&ref, misdeed);
    EXPECT(got_down(ref, user, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)));
    wake_and_await(owner);
}

CASE(a_read_or_a_write_ends_its_process_with_a_hint_and_the_owner_goes_on, 1, "")
{
    misdeed = reads;
    run_with_both_guards(access_by_a_process, HINT);
    misdeed = writes;
    run_with_both_guards(access_by_a_process, HINT);
}

static void *writes_in_a_thread(void *unused)
{
    writes();
    return unused;
}

static void access_by_a_thread(void)
{
    pthread_t thread;
    spawn_until(lends_and_hibernates, ES_STATE_HIBERNATED);
    if (pthread_create(&thread, NULL, writes_in_a_thread, NULL) == 0)
        pthread_join(thread, NULL);
}

CASE(a_write_of_a_thread_ends_the_node_with_the_hint, 1, "")
{
    run(access_by_a_thread, guard_kind);
    assert_node_ended_by(SIGSEGV, HINT);
    assert_has(outcome.said, HINT);
}

/* ---- mappings ---- */

static void hibernates_when_told(void)
{
    EXPECT(got(go));
    es_hibernate();
}

static void many_hibernate(void)
{
    enum { MANY = 300 };
    static es_pid pids[MANY];
    for (int i = 0; i < MANY; i++)
        pids[i] = spawn_until(hibernates_when_told, ES_STATE_WAITING);
    const int before = procfs_count_mappings("");
    for (int i = 0; i < MANY; i++) {
        es_send(pids[i], go);
        for (es_info info; es_process_info(pids[i], &info) && info.state != ES_STATE_HIBERNATED;)
            es_yield();
    }
    EXPECT(procfs_count_mappings("") - before < MANY / 2); /* threads and the heap may get some */
}

CASE(a_hibernated_stack_costs_no_mapping, 1, "")
{
    run_with_both_guards(many_hibernate, "");
}

/* ---- on the way in and out ---- */

static enum { UNDISTURBED, WRITE_BEFORE_GUARD, REFUSE_GUARD, WRITE_AFTER_GUARD } disturbance;

/* Stands for libc's. The kernel makes the writes: it answers EFAULT where an instruction would fault. */
int madvise(void *start, size_t bytes, int advice)
{
    const bool is_lent = (uintptr_t)lent - (uintptr_t)start < bytes;
    if (is_lent && advice == GUARD_INSTALL && disturbance == WRITE_BEFORE_GUARD &&
        syscall(SYS_getrandom, lent, sizeof *lent, 0) < 0 && errno == EFAULT)
        fputs("the write faults\n", stderr);
    const int result = (int)syscall(SYS_madvise, start, bytes, advice);
    if (is_lent && advice == GUARD_REMOVE && disturbance == WRITE_AFTER_GUARD)
        syscall(SYS_getrandom, lent, sizeof *lent, 0);
    return is_lent && advice == GUARD_INSTALL && disturbance == REFUSE_GUARD ? -1 : result;
}

static void hibernate_and_wake(void)
{
    const bool stays = disturbance == REFUSE_GUARD;
    const es_pid owner = spawn_until(lends_and_hibernates, stays ? ES_STATE_WAITING : ES_STATE_HIBERNATED);
    wake_and_await(owner);
}

static void run_disturbed(int how)
{
    if (guard_kind != ESI_GUARD_MADVISE)
        skip_since("the kernel has no MADV_GUARD_INSTALL");
    disturbance = how;
    run(hibernate_and_wake, guard_kind);
    disturbance = UNDISTURBED;
    assert_has(outcome.said, "all as expected");
}

CASE(a_write_between_the_copy_and_the_guard_faults, 1, "")
{
    run_disturbed(WRITE_BEFORE_GUARD);
    assert_has(outcome.said, "the write faults");
}

CASE(a_process_keeps_its_stack_if_the_guard_fails_half_way, 1, "")
{
    run_disturbed(REFUSE_GUARD);
}

CASE(a_write_that_the_restore_overwrites_is_logged, 1, "")
{
    run_disturbed(WRITE_AFTER_GUARD);
    assert_has(outcome.said, "a write through a pointer is lost");
    assert_has(outcome.said, "do not call es_hibernate() in it");
}

static int set_up(void **state)
{
    guard_kind = esi_stack_guard_kind();
    if (setenv("ES_REPORTS", "1", 1) != 0 || unsetenv("ES_LOG_LEVEL") != 0)
        return -1;
    return make_folder(state);
}

int main(void)
{
    return run_all_tests(set_up, remove_folder);
}
