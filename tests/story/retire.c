/* retire.c - the thread of a process that ends below a library's frame retires, so that no other process inherits
 * the library's recursive lock. */
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <pthread.h>
#include <search.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <engset.h>
#include "bounds.h"
#include "foreign_library.h"
#include "proc/fault/report.h"
#include "proc/schedule/worker.h"
#include "story.h"
#include "real_node.h"
#include "procfs.h"

ES_ATOMS(inside);

static pthread_mutex_t lock;
static FILE *stream;
static void (*ending)(void);
static _Atomic(long) ending_thread;
static es_pid observer;

static long thread_now(void)
{
    return syscall(SYS_gettid);
}

static bool thread_exists(long tid)
{
    return syscall(SYS_tgkill, getpid(), tid, 0) == 0;
}

static bool thread_ends(long tid)
{
    for (int i = 0; i < STORY_PATIENCE_MS && thread_exists(tid); i++)
        es_sleep(1);
    return !thread_exists(tid);
}

static bool thread_retires(long tid)
{
    for (int i = 0; i < ESI_WORKERS_MAX; i++)
        if (esi_node.workers[i] && esi_node.workers[i]->tid == tid)
            return esi_node.workers[i]->is_retiring;
    return false;
}

static void lock_init(pthread_mutex_t *mutex)
{
    *mutex = (pthread_mutex_t)PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
}

/* ---- the ways to end ---- */

static int *volatile nowhere;
static volatile bool forever = true;

static __attribute__((no_sanitize("undefined"))) void faults(void)
{
    *nowhere = 1;
}

static void aborts(void)
{
    abort();
}

static void asserts(void)
{
    assert(!forever);
    abort(); /* with NDEBUG */
}

static void exits_with_an_error(void)
{
    es_exit(es_am_badarg);
}

static void exits_normally(void)
{
    es_exit(es_am_normal);
}

static void calls_nobody(void)
{
    es_drop(es_call(never_sent, go, ES_INFINITY));
}

static void waits_for_a_kill(void)
{
    es_send(observer, inside);
    waits();
}

static void computes_until_a_kill(void)
{
    es_send(observer, inside);
    while (forever) {
    }
}

/* The next call of the runtime would move a process that is not below a library. */
static void exits_without_a_scheduler(void)
{
    while (esi_worker_self()->holds) {
    }
    es_exit(es_am_badarg);
}

static void aborts_there(void *unused)
{
    (void)unused;
    abort();
}

static void aborts_on_a_big_stack(void)
{
    (void)!es_on_big_stack(1 << 20, aborts_there, NULL);
}

static void (*const endings[])(void) = {
    faults,
    aborts,
    asserts,
    exits_with_an_error,
    exits_normally,
    calls_nobody,
    waits_for_a_kill,
    exits_without_a_scheduler,
    aborts_on_a_big_stack,
#if !ESI_TSAN
    computes_until_a_kill,
#endif
};

static int ends(void *unused)
{
    (void)unused;
    ending_thread = thread_now();
    ending();
    return 0;
}

static void ends_in_a_library(void)
{
    call_back_locked(&lock, ends, NULL);
}

static ssize_t ends_in_a_write(void *cookie, const char *bytes, size_t size)
{
    (void)bytes;
    return stream ? ends(cookie) : (ssize_t)size;
}

static void ends_in_a_stream(void)
{
    EXPECT(fputs("text", stream) >= 0);
}

static void stream_open(void)
{
    stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = ends_in_a_write});
    setvbuf(stream, NULL, _IONBF, 0);
}

/* glibc lets any thread unlock a stream. */
static void stream_close(void)
{
    FILE *file = stream;
    stream = NULL;
    funlockfile(file);
    fclose(file);
}

static void run_to_its_end(void (*function)(void), void (*way)(void))
{
    es_ref ref;
    observer = es_self();
    ending = way;
    const es_pid pid = es_spawn_monitor(&ref, function);
    if (way == waits_for_a_kill || way == computes_until_a_kill) {
        EXPECT(got(inside));
        es_send_exit(pid, es_am_kill);
    }
    EXPECT(got_down(ref, pid, ES_ANY));
}

/* ---- the thread ---- */

static void finds_the_lock_held(void)
{
    EXPECT(stream ? ftrylockfile(stream) != 0 : pthread_mutex_trylock(&lock) == EBUSY);
}

static void others_find_the_lock_held(void)
{
    for (int i = 0; i < 20; i++)
        wait_for_end(es_spawn(finds_the_lock_held));
}

REAL_STORY(each_end_in_a_callback_of_a_library_retires_the_thread, 1, "")
{
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        lock_init(&lock);
        run_to_its_end(ends_in_a_library, endings[i]);
        others_find_the_lock_held();
        EXPECT(thread_ends(ending_thread));
    }
}

REAL_STORY(each_end_in_a_callback_of_a_stream_retires_the_thread, 1, "")
{
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        stream_open();
        run_to_its_end(ends_in_a_stream, endings[i]);
        others_find_the_lock_held();
        EXPECT(thread_ends(ending_thread));
        stream_close();
    }
}

static void ends_without_a_lock(void)
{
    EXPECT(call_back(ends, NULL) == 0);
}

REAL_STORY(no_later_thread_becomes_the_owner_of_a_stream, 1, "")
{
    stream_open();
    run_to_its_end(ends_in_a_stream, aborts);
    for (int i = 0; i < 20; i++) {
        EXPECT(thread_ends(ending_thread));
        run_to_its_end(ends_without_a_lock, aborts);
        others_find_the_lock_held();
    }
    stream_close();
}

/* ---- functions of libc that hold no lock ---- */

static int compare(const void *a, const void *b)
{
    (void)a, (void)b;
    return ends(NULL);
}

static int compare_with(const void *a, const void *b, void *context)
{
    (void)a, (void)b;
    return ends(context);
}

static void node_visit(const void *node, VISIT order, int depth)
{
    (void)node, (void)order, (void)depth;
    ends(NULL);
}

static void node_free(void *node)
{
    ends(node);
}

static int file_visit(const char *path, const struct stat *status, int type)
{
    (void)path, (void)status, (void)type;
    return ends(NULL);
}

static int file_visit_at(const char *path, const struct stat *status, int type, struct FTW *level)
{
    (void)level;
    return file_visit(path, status, type);
}

static int entry_select(const struct dirent *entry)
{
    (void)entry;
    return ends(NULL);
}

enum { LOCK_FREE_CALLS = 13 };
static int lock_free_call;
static void *tree;

static void ends_in_a_lock_free_call(void)
{
    /* By a pointer: the header has an inline version. */
    __typeof__(bsearch) *volatile search = bsearch;
    int values[4] = {0};
    size_t count = 2;
    struct dirent **entries;
    switch (lock_free_call) {
    case 0:
        qsort(values, count, sizeof *values, compare);
        break;
    case 1:
        qsort_r(values, count, sizeof *values, compare_with, NULL);
        break;
    case 2:
        search(values, values, count, sizeof *values, compare);
        break;
    case 3:
        lfind(values, values, &count, sizeof *values, compare);
        break;
    case 4:
        lsearch(values, values, &count, sizeof *values, compare);
        break;
    case 5:
        tsearch(values, &tree, compare);
        break;
    case 6:
        tfind(values, &tree, compare);
        break;
    case 7:
        tdelete(values, &tree, compare);
        break;
    case 8:
        twalk(tree, node_visit);
        break;
    case 9:
        tdestroy(tree, node_free);
        break;
    case 10:
        ftw("/dev/null", file_visit, 1);
        break;
    case 11:
        nftw("/dev/null", file_visit_at, 1, 0);
        break;
    default:
        scandir("/proc/self/fd", &entries, entry_select, NULL);
    }
    EXPECT(!"it has returned");
}

static void ends_in_its_own_code(void)
{
    ends(NULL);
}

REAL_STORY(an_end_in_qsort_and_its_like_or_in_own_code_retires_no_thread, 1, "")
{
    EXPECT(tsearch(&tree, &tree, compare) != NULL);
    for (lock_free_call = 0; lock_free_call < LOCK_FREE_CALLS && !ESI_ASAN;
         lock_free_call++) { /* they leak */
        run_to_its_end(ends_in_a_lock_free_call, lock_free_call % 2 ? faults : exits_with_an_error);
        EXPECT(!thread_retires(ending_thread));
    }
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        run_to_its_end(ends_in_its_own_code, endings[i]);
        EXPECT(!thread_retires(ending_thread));
    }
}

/* ---- the processes that need the thread ---- */

static _Atomic(int) released;

static void releases(void *unused)
{
    (void)unused;
    es_sleep(2);
    released += pthread_mutex_unlock(&lock) == 0; /* only the owner's thread can */
}

static void owns_and_ends_in_a_library(void)
{
    EXPECT(es_own(&lock, releases) == ES_OK);
    ends_in_a_library();
}

REAL_STORY(the_destructors_of_the_process_run_on_the_thread_that_owns_the_lock, 1, "")
{
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        lock_init(&lock);
        released = 0;
        run_to_its_end(owns_and_ends_in_a_library, endings[i]);
        EXPECT(released == 1);
    }
}

static _Atomic(long) bound_thread;
static _Atomic(bool) may_leave;

static void stays_and_yields(void)
{
    KEEP_THREAD();
    bound_thread = thread_now();
    while (!may_leave) { /* it never waits, and must not keep the others from running */
        es_yield();
        EXPECT(thread_now() == bound_thread);
    }
}

static int waits_inside(void *unused)
{
    (void)unused;
    bound_thread = thread_now();
    EXPECT(got(go));
    EXPECT(thread_now() == bound_thread);
    return 0;
}

static void stays_in_a_callback(void)
{
    EXPECT(call_back_with_state(waits_inside, NULL) == 1);
}

static void ends_on_the_bound_thread(void)
{
    if (thread_now() == bound_thread)
        ends_in_a_library();
}

static void outlives_the_retirement(void (*function)(void))
{
    es_ref ref;
    lock_init(&lock);
    bound_thread = ending_thread = 0;
    may_leave = false;
    const es_pid pid = es_spawn_monitor(&ref, function);
    while (!bound_thread || !ending_thread)
        run_to_its_end(ends_on_the_bound_thread, faults);
    for (int i = 0; i < 20; i++) {
        others_find_the_lock_held();
        es_sleep(1);
    }
    EXPECT(thread_exists(bound_thread));
    may_leave = true;
    es_send(pid, go);
    EXPECT(got_down(ref, pid, es_am_normal));
    EXPECT(thread_ends(bound_thread));
}

static void both_outlive_the_retirement(void)
{
    outlives_the_retirement(stays_and_yields);
    outlives_the_retirement(stays_in_a_callback);
}

CASE(the_thread_serves_only_the_processes_that_are_bound_to_it_and_ends_after_them, 1, "")
{
    play_past_limit(both_outlive_the_retirement);
}

/* It comes to the thread before the lock is taken there. */
static void occupies_the_thread(void)
{
    KEEP_THREAD();
    es_send(observer, inside);
    EXPECT(got(go));
    bound_thread = thread_now();
    while (!may_leave)
        usleep(1000);
}

static void is_killed_behind_another_process(void)
{
    es_ref ref;
    lock_init(&lock);
    observer = es_self();
    ending = waits_for_a_kill;
    bound_thread = 0;
    may_leave = false;
    const es_pid neighbour = es_spawn(occupies_the_thread);
    EXPECT(got(inside));
    const es_pid pid = es_spawn_monitor(&ref, owns_and_ends_in_a_library);
    EXPECT(got(inside));
    es_send(neighbour, go);
    while (!bound_thread)
        es_sleep(1);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(ref, pid, es_am_killed));
    may_leave = true;
    EXPECT(thread_ends(ending_thread));
}

CASE(a_kill_ends_the_process_also_if_its_thread_never_becomes_free, 1, "")
{
    play_past_limit(is_killed_behind_another_process);
}

static es_answer handler_event(int *self, es_term event)
{
    (void)self, (void)event;
    ends_in_a_library();
    return es_ok();
}
ES_EVENT_HANDLER(failing_handler, int, .event = handler_event);

REAL_STORY(an_event_manager_that_survives_its_handler_goes_on_in_another_thread, 1, "")
{
    const es_pid manager = es_event_start(ES_WITH(.name = "manager"));
    for (int i = 0; i < 4; i++) {
        lock_init(&lock);
        ending = i % 2 ? faults : exits_with_an_error;
        EXPECT(es_event_add(manager, ES_HANDLER(failing_handler), es_nil(), NULL) == ES_OK);
        EXPECT(es_event_sync_notify(manager, go) == ES_OK);
        EXPECT(thread_ends(ending_thread));
    }
}

static void wakes_the_observer_and_exits(void)
{
    es_send(observer, inside);
    es_exit(es_am_badarg);
}

/* The observer is in the next slot, to which the manager's wait could switch directly. */
STORY_WITH(no_other_process_follows_that_manager_on_its_thread, 1, "", play_on_one_scheduler)
{
    const es_pid manager = es_event_start(NULL);
    observer = es_self();
    ending = wakes_the_observer_and_exits;
    for (int i = 0; i < 10; i++) {
        lock_init(&lock);
        EXPECT(es_event_add(manager, ES_HANDLER(failing_handler), es_nil(), NULL) == ES_OK);
        es_event_notify(manager, go);
        EXPECT(got(inside));
        finds_the_lock_held();
        EXPECT(thread_ends(ending_thread));
    }
}

/* ---- many ends ---- */

static long status_figure(const char *key)
{
    return procfs_number(0, "status", key);
}

static void crash_often(long count)
{
    for (long i = 0; i < count; i++)
        run_to_its_end(ends_without_a_lock, i % 2 ? faults : exits_with_an_error);
    EXPECT(thread_ends(ending_thread));
}

REAL_STORY(many_such_ends_leave_threads_and_memory_level, rounds(100000), "")
{
    enum { THREADS_MORE = 8, KIB_MORE = 4096 };
    crash_often(100);
    const long threads = status_figure("Threads:"), kib = status_figure("RssAnon:");
    crash_often(rounds(100000));
    for (int i = 0; i < STORY_PATIENCE_MS && status_figure("Threads:") > threads + THREADS_MORE; i++)
        es_sleep(1);
    EXPECT(status_figure("Threads:") <= threads + THREADS_MORE);
    if (!ESI_ASAN && !ESI_TSAN)
        EXPECT_MEASURED(status_figure("RssAnon:"), kib + KIB_MORE);
    printf("threads %ld -> %ld, KiB %ld -> %ld\n", threads, status_figure("Threads:"), kib,
           status_figure("RssAnon:"));
}

/* ---- the report ---- */

static char reports[8192];

static void report_keep(const char *text, size_t length)
{
    const size_t used = strlen(reports);
    snprintf(reports + used, sizeof reports - used, "%.*s\n", (int)length, text);
}

static void faults_and_exits(void)
{
    run_to_its_end(ends_without_a_lock, faults);
    run_to_its_end(ends_without_a_lock, exits_with_an_error);
}

static void faults_and_exits_and_tells(void)
{
    faults_and_exits();
    story_notes.is_told = true;
}

static void reports_begin(void)
{
    reports[0] = '\0';
    setenv("ES_REPORTS", "1", 1);
    esi_report_configure();
    esi_report_set_sink(report_keep);
}

static void reports_check(const char *thread)
{
    esi_report_set_sink(NULL);
    const char *crash = strstr(reports, "E0101"), *exit = strstr(reports, "E0124");
    if (!crash || !exit || !strstr(exit, "call_back+0x") || !strstr(exit, " in libtest_foreign.so") ||
        !strstr(exit, thread) || strstr(crash, thread) > exit)
        fail_msg("the reports are:\n%s", reports);
}

CASE(the_report_names_the_library_and_tells_what_becomes_of_the_thread, 1, "")
{
    reports_begin();
    play_real(faults_and_exits);
    reports_check("the thread retires");

    reports_begin();
    play_simulated(faults_and_exits, 1);
    reports_check("the node's only thread keeps it");

    reports_begin();
    story_begin(faults_and_exits);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    es_spawn(faults_and_exits_and_tells);
    while (!story_notes.is_told)
        (void)!es_loop_step(1000000);
    story_check(es_node_stop(STORY_PATIENCE_MS), "driven node", 0);
    reports_check("the node's only thread keeps it");
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    return run_all_tests(NULL, NULL);
}
