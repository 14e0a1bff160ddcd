/* stranded.c - a killed process whose call returns at last ends, and its thread serves again. */
#include "story.h"
#include <arpa/inet.h>
#include <engset.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>
#include "blocking_block.h"
#include "foreign_library.h"
#include "platform/thread.h"
#include "platform/thread_clock.h"
#include "proc/fault/report.h"
#include "proc/schedule/worker.h"
#include "real_node.h"
#if ESI_ASAN
#include <sanitizer/lsan_interface.h>
#endif

#define DELAYED "ThreadSanitizer delays signals to the next call that it intercepts"

ES_ATOMS(late_name);

/* No signal ends a wait at a barrier. */
static pthread_barrier_t gate;
static pthread_mutex_t library_lock;
static _Atomic(int) begun, released, gone_on, may_finish, lock_is_had, callback_reports;
static int stranded_before;

#define AWAIT(condition)                                               \
    do {                                                               \
        for (int ms = 0; !(condition) && ms < STORY_PATIENCE_MS; ms++) \
            es_sleep(1);                                               \
        EXPECT(condition);                                             \
    } while (0)

static void release(void *unused)
{
    (void)unused;
    released++;
}

/* glibc counts the threads that have entered a barrier in its first word. No signal takes them out of libc. */
static int gate_count_waiters(void)
{
    return __atomic_load_n((const int *)(const void *)&gate, __ATOMIC_RELAXED);
}

static void wait_at_gate(void)
{
    begun++;
    pthread_barrier_wait(&gate);
}

static void own_and_wait(void)
{
    EXPECT(es_own(&gate, release) == ES_OK);
    wait_at_gate();
}

static void note_report(const char *text, size_t length)
{
    callback_reports += memmem(text, length, "E0124", 5) != NULL;
}

/* Returns the last of them, when all count as ended. */
static es_pid strand(void (*function)(void), int count)
{
    es_pid pids[200];
    es_ref monitor;
    begun = released = gone_on = may_finish = lock_is_had = callback_reports = 0;
    stranded_before = node_info().stranded;
    esi_report_configure(); /* the reports of earlier tests count against the limit */
    esi_report_set_sink(note_report);
    pthread_barrier_init(&gate, NULL, (unsigned)count + 1);
    for (int i = 0; i < count; i++)
        pids[i] = es_spawn_monitor(&monitor, function);
    AWAIT(begun == count);
    AWAIT(gate_count_waiters() == count);
    for (int i = 0; i < count; i++)
        es_send_exit(pids[i], es_am_kill);
    for (int i = 0; i < count; i++)
        EXPECT(got_down(ES_ANY, pids[i], es_am_killed));
    EXPECT(node_info().stranded == stranded_before + count);
    EXPECT(released == 0);
    return pids[count - 1];
}

static void let_return(int destructors)
{
    pthread_barrier_wait(&gate);
    AWAIT(released == destructors);
    EXPECT(node_info().stranded == stranded_before);
    EXPECT(gone_on == 0);
}

static void calls_the_runtime(void)
{
    own_and_wait();
    es_yield();
    gone_on++;
}

/* The two rounds have more processes than a node has slots for threads. */
REAL_STORY(a_stranded_process_ends_at_its_next_call_and_gives_its_thread_back, 1, "")
{
    const int count = ESI_TSAN ? 10 : 170;
    const int64_t processes = node_info().processes;
    for (int round = 0; round < 2; round++) {
        strand(calls_the_runtime, count);
        let_return(count);
        AWAIT(node_info().processes == processes);
        EXPECT(is_quiet());
    }
}

static void waits_in_a_block(void)
{
    EXPECT(es_own(&gate, release) == ES_OK);
    ES_BLOCKING {
        wait_at_gate();
    }
    gone_on++;
}

REAL_STORY(a_process_that_is_stranded_in_a_block_ends_there_and_frees_its_thread, 1, "")
{
    strand(waits_in_a_block, 3);
    let_return(3);
    EXPECT(no_thread_stays_reserved());
}

/* ---- each way back ---- */

static void computes_for_ever(void)
{
    own_and_wait();
    for (volatile bool spins = true; spins;) {
    }
}

/* The node is idle meanwhile. */
static void *post_when_released(void *pid)
{
    while (!released)
        usleep(1000);
    es_send(*(es_pid *)pid, go);
    return NULL;
}

static void strand_one_that_computes(void)
{
    es_pid self = es_self();
    pthread_t thread;
    strand(computes_for_ever, 1);
    EXPECT(pthread_create(&thread, NULL, post_when_released, &self) == 0);
    pthread_barrier_wait(&gate);
    EXPECT(got(go));
    released = 1;
    pthread_join(thread, NULL);
}

CASE(code_that_never_calls_the_runtime_is_interrupted_when_its_call_has_returned, 1, "")
{
    if (ESI_TSAN)
        skip_since(DELAYED);
    play_real(strand_one_that_computes);
}

static void crashes(void)
{
    own_and_wait();
    __builtin_trap();
}

REAL_STORY(a_fault_after_the_call_ends_only_the_stranded_process, 1, "")
{
    strand(crashes, 1);
    let_return(1);
}

static void blocks_and_releases(void *unused)
{
    wait_at_gate();
    es_yield();
    release(unused);
}

static void ends_in_a_slow_destructor(void)
{
    EXPECT(es_own(&begun, release) == ES_OK);
    EXPECT(es_own(&gate, blocks_and_releases) == ES_OK);
    es_exit(es_am_killed);
}

REAL_STORY(a_process_that_was_stranded_in_a_destructor_finishes_it_and_the_others, 1, "")
{
    strand(ends_in_a_slow_destructor, 1);
    let_return(2);
}

/* ---- below a library ---- */

static void try_library_lock(void *unused)
{
    lock_is_had = pthread_mutex_trylock(&library_lock) == 0;
    if (lock_is_had)
        pthread_mutex_unlock(&library_lock);
    release(unused);
}

static void compute_for(int64_t cpu_ms)
{
    const pid_t tid = esi_thread_id();
    const int64_t until_ns = esi_thread_cpu_ns(tid) + cpu_ms * 1000000;
    while (esi_thread_cpu_ns(tid) < until_ns)
        for (volatile int i = 0; i < 100000; i++) {
        }
}

static int callback_computes(void *unused)
{
    (void)unused;
    wait_at_gate();
    compute_for(200);
    return 0;
}

static int callback_calls_the_runtime(void *unused)
{
    (void)unused;
    wait_at_gate();
    es_yield();
    return ++gone_on;
}

static int (*callback)(void *);

static void calls_the_library(void)
{
    EXPECT(es_own(&gate, try_library_lock) == ES_OK);
    call_back_locked(&library_lock, callback, NULL);
}

static void strand_below_library(int (*function)(void *), int lock_type)
{
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_settype(&attributes, lock_type);
    pthread_mutex_init(&library_lock, &attributes);
    callback = function;
    strand(calls_the_library, 1);
    pthread_barrier_wait(&gate);
    AWAIT(released == 1);
    EXPECT(gone_on == 0);
    EXPECT(lock_is_had);
}

REAL_STORY(a_library_may_finish_its_work_and_release_its_lock, 1, "")
{
    strand_below_library(callback_computes, PTHREAD_MUTEX_NORMAL);
    EXPECT(callback_reports == 0);
}

static void strand_in_callback(void)
{
    strand_below_library(callback_calls_the_runtime, PTHREAD_MUTEX_RECURSIVE);
    AWAIT(callback_reports == 1);
}

CASE(a_call_of_the_runtime_in_a_callback_ends_it_on_the_thread_that_has_the_lock, 1, "")
{
    if (ESI_TSAN)
        skip_since(
            "ThreadSanitizer takes the end of the process for another thread than the holder of the lock");
    play_real(strand_in_callback);
}

/* ---- for the others it has ended ---- */

static void waits_in_destructor(void *unused)
{
    release(unused);
    while (!may_finish)
        es_sleep(5);
    release(unused);
}

static void has_many_ties(void)
{
    es_table table;
    es_term value;
    es_barrier_new();
    EXPECT(es_table_new(&(es_table_options){0}, &table) == ES_OK);
    EXPECT(es_table_insert(table, 1, "a value that is lent to the process") == ES_OK);
    EXPECT(es_table_lookup(table, 1, &value));
    EXPECT(es_own(&gate, waits_in_destructor) == ES_OK);
    es_monitor(es_spawn_link(waits));
    es_pin();
    es_par {
        es_branch(waits);
        wait_at_gate();
    }
}

REAL_STORY(a_process_that_runs_its_destructors_late_is_not_alive_again, 1, "")
{
    es_info info;
    const int64_t processes = node_info().processes;
    const es_pid pid = strand(has_many_ties, 1);
    let_return(1);
    for (int i = 0; i < 10; i++, es_sleep(1)) {
        EXPECT(!es_is_alive(pid));
        EXPECT(!es_process_info(pid, &info));
        EXPECT(es_register(late_name, pid) != ES_OK);
    }
    may_finish = true;
    AWAIT(released == 2);
    AWAIT(node_info().processes == processes);
    EXPECT(is_quiet());
}

static void strand_and_stop(void)
{
    strand(calls_the_runtime, 1);
}

static void let_return_in_the_next_node(void)
{
    pthread_barrier_wait(&gate);
    es_sleep(100);
    EXPECT(released == 0);
    EXPECT(gone_on == 0);
}

CASE(a_process_of_a_node_that_has_stopped_runs_nothing_more, 1, "")
{
#if ESI_ASAN
    /* Now, and not at the exit: the code of that process still runs, so its node must leave it its memory. */
    __lsan_do_leak_check();
#endif
    play_real(strand_and_stop);
    play_real(let_return_in_the_next_node);
}

/* The process has its own buffer for the result of inet_ntoa(). */
static void formats_before_and_afterwards(void)
{
    const struct in_addr address = {htonl(INADDR_LOOPBACK)};
    inet_ntoa(address);
    wait_at_gate();
    gone_on += strcmp(inet_ntoa(address), "127.0.0.1") == 0;
}

static void strand_a_user_of_libc(void)
{
    strand(formats_before_and_afterwards, 1);
}

static void let_continue_without_a_node(void)
{
    pthread_barrier_wait(&gate);
    for (int ms = 0; !gone_on && ms < STORY_PATIENCE_MS; ms++)
        usleep(1000);
    assert_int_equal(gone_on, 1);
}

CASE(its_code_may_still_call_libc, 1, "")
{
    play_real(strand_a_user_of_libc);
    let_continue_without_a_node();
}

enum { LENT_VALUE = 42 };
static const int *_Atomic lent;
static _Atomic(bool) is_borrower_stranded;

static void reads_a_lent_variable_afterwards(void)
{
    wait_at_gate();
    gone_on += *lent == LENT_VALUE;
}

/* With AddressSanitizer, the variable would not be on the stack. */
__attribute__((no_sanitize_address)) static void lends_a_variable(void)
{
    const int variable = LENT_VALUE;
    lent = &variable;
    strand(reads_a_lent_variable_afterwards, 1);
    is_borrower_stranded = true;
    es_sleep(ES_INFINITY);
}

static void strand_a_borrower(void)
{
    es_spawn(lends_a_variable);
    AWAIT(is_borrower_stranded);
}

CASE(its_code_may_still_use_the_stack_of_its_parent, 1, "")
{
    play_real(strand_a_borrower);
    let_continue_without_a_node();
}

enum { QUEUED_MESSAGES = 200000 };
static uint64_t peak_pool_bytes;

static void strand_and_fill_the_pool(void)
{
    strand(formats_before_and_afterwards, 1);
    for (int i = 0; i < QUEUED_MESSAGES; i++)
        es_send(es_self(), ES_TUPLE(i, i));
    peak_pool_bytes = esi_pool_stats(&esi_node.pool).mapped_bytes;
}

CASE(its_node_still_releases_the_memory_of_other_messages, 1, "")
{
    play_real(strand_and_fill_the_pool);
    assert_in_range(esi_pool_stats(&esi_node.pool).mapped_bytes, 0, peak_pool_bytes / 4);
    let_continue_without_a_node();
}

/* ---- a resource that the call has returned ---- */

static _Atomic(int) owned_fd;

static void owns_afterwards(void)
{
    wait_at_gate();
    gone_on += es_own(&gate, release) == ES_OK;
}

static void owns_a_descriptor_afterwards(void)
{
    own_and_wait();
    gone_on += es_own_fd(owned_fd) == ES_OK;
}

static void disowns_afterwards(void)
{
    EXPECT(es_own(&begun, release) == ES_OK);
    own_and_wait();
    es_disown(&gate);
    gone_on++;
}

/* The call returns long before the process would be stranded. */
static void kill_without_scheduler(void (*function)(void))
{
    const int64_t handovers = node_info().handovers;
    es_ref monitor;
    begun = released = gone_on = 0;
    pthread_barrier_init(&gate, NULL, 2);
    const es_pid pid = es_spawn_monitor(&monitor, function);
    AWAIT(begun && node_info().handovers > handovers);
    AWAIT(gate_count_waiters() == 1);
    es_sleep(20);
    es_send_exit(pid, es_am_kill);
    pthread_barrier_wait(&gate);
    EXPECT(got_down(monitor, pid, ES_ANY));
    AWAIT(released > 0);
}

REAL_STORY(a_process_that_was_killed_in_its_call_registers_the_result_before_it_ends, 1, "")
{
    int ends[2];
    char byte;
    kill_without_scheduler(owns_afterwards);
    EXPECT(pipe2(ends, O_NONBLOCK) == 0);
    owned_fd = ends[1];
    kill_without_scheduler(owns_a_descriptor_afterwards);
    EXPECT(read(ends[0], &byte, 1) == 0);
    close(ends[0]);
    kill_without_scheduler(disowns_afterwards);
    EXPECT(released == 1);
    EXPECT(gone_on == 1);
    strand(owns_afterwards, 1);
    let_return(1);
}
