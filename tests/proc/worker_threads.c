/* worker_threads.c - the memory of a worker whose thread went home: what others may still do with it; and when
 * threads begin. Where no node runs, threads are extras. */
#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "case.h"
#include "base/alloc.h"
#include "proc/node/node.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/worker_slots.h"

/* The linker puts this one in the place of esi_thread_open_distinct(). */
es_err __real_esi_thread_open_distinct(void (*run)(void *), void *argument, const char *name,
                                       const sigset_t *unblocked, struct esi_thread *out);
es_err __wrap_esi_thread_open_distinct(void (*run)(void *), void *argument, const char *name,
                                       const sigset_t *unblocked, struct esi_thread *out);

static es_err no_thread_because;
static bool is_node; /* threads are real */
static int workers_opened;
static _Atomic(bool) first_has_run;
static bool ran_too_early;
static struct esi_scheduler scheduler;

static void goes_home(void *unused)
{
    (void)unused;
}

es_err __wrap_esi_thread_open_distinct(void (*run)(void *), void *argument, const char *name,
                                       const sigset_t *unblocked, struct esi_thread *out)
{
    if (is_node) {
        if (strcmp(name, "engset") == 0 && ++workers_opened == 2)
            for (int i = 0; i < 50 && !ran_too_early;
                 i++) { /* a tenth of a second is more than it would take */
                nanosleep(&(struct timespec){.tv_nsec = 2000000}, NULL);
                ran_too_early = first_has_run;
            }
        return __real_esi_thread_open_distinct(run, argument, name, unblocked, out);
    }
    return no_thread_because ? no_thread_because
                             : __real_esi_thread_open_distinct(goes_home, NULL, name, unblocked, out);
}

static es_err open_one(struct esi_worker **out)
{
    pthread_mutex_lock(&esi_node.lock);
    es_err error = esi_worker_open(&scheduler, out);
    pthread_mutex_unlock(&esi_node.lock);
    return error;
}

/* As a spare does that nobody needed. Returns when its thread is joined. */
static struct esi_worker *retired_one(void)
{
    struct esi_worker *worker = NULL;
    assert_int_equal(open_one(&worker), ES_OK);
    atomic_store(&worker->holds, NULL);
    esi_worker_retire(worker);
    while (worker->has_thread) {
        sched_yield();
        esi_workers_join_retired();
    }
    return worker;
}

static void end_all(struct esi_worker *worker)
{
    if (worker->has_thread)
        esi_thread_join(&worker->thread);
    esi_worker_set_active(worker, false);
    esi_worker_slots_start();
    esi_node.worker_count = 0;
    esi_node.workers[worker->index] = NULL;
    esi_free(worker->fault);
    esi_free(worker);
}

static void test_the_memory_of_a_retired_worker_is_not_cleared_under_a_reader(void **state)
{
    (void)state;
    struct esi_worker *worker = retired_one(), *other = NULL, *again = NULL;
    pthread_rwlock_rdlock(&esi_workers_lock);
    assert_int_equal(open_one(&other), ES_OK);
    pthread_rwlock_unlock(&esi_workers_lock);
    assert_ptr_not_equal(other, worker);
    assert_int_equal(open_one(&again), ES_OK);
    assert_ptr_equal(again, worker);
    assert_false(again->is_retired);
    end_all(other);
    end_all(again);
}

static void test_memory_that_a_process_may_point_at_stays_when_there_is_no_new_thread(void **state)
{
    (void)state;
    struct esi_worker *worker = retired_one(), *again = NULL;
    int index = worker->index;
    no_thread_because = ES_ELIMIT;
    for (int i = 0; i < 2; i++)
        assert_int_equal(open_one(&again), ES_ELIMIT);
    no_thread_because = ES_OK;
    assert_ptr_equal(atomic_load(&esi_node.workers[index]), worker);
    assert_true(worker->is_retired);
    assert_int_equal(open_one(&again), ES_OK);
    assert_ptr_equal(again, worker);
    end_all(again);
}

static void runs(void *has_run)
{
    *(_Atomic(bool) *)has_run = true;
}

/* Else what the first process does could meet a node that is half there: its failing allocations once hit the making of the second thread. */
static void test_nothing_runs_before_each_scheduler_has_its_thread(void **state)
{
    (void)state;
    is_node = true;
    for (int i = 0; i < 3; i++) {
        workers_opened = 0;
        first_has_run = ran_too_early = false;
        assert_int_equal(es_run(runs, &first_has_run, &(es_options){.schedulers = 2}), 0);
        assert_true(first_has_run);
        assert_int_equal(workers_opened, 2);
        assert_false(ran_too_early);
    }
    is_node = false;
}

/* 0: the kernel does not tell. */
static uint64_t slice_ns_of(pid_t tid)
{
    uint64_t attributes[6] = {0}; /* struct sched_attr */
    return syscall(SYS_sched_getattr, tid, attributes, sizeof attributes, 0) == 0 ? attributes[3] : 0;
}

static struct {
    uint64_t usual_ns;
    int shorter_count; /* of threads */
    bool has_run_with_shorter;
} slices;
static _Atomic(int) computing_count;
enum { COMPUTING = 4 };

static void count_shorter_slices(void)
{
    DIR *threads = opendir("/proc/self/task");
    if (!threads)
        return;
    for (const struct dirent *entry; (entry = readdir(threads));) {
        const uint64_t slice_ns = slice_ns_of((pid_t)strtol(entry->d_name, NULL, 10));
        slices.shorter_count += slice_ns && slice_ns < slices.usual_ns;
    }
    closedir(threads);
}

/* Keeps its thread until all have one, so each but the first runs in a thread that the watchdog has opened. */
static void computes(void)
{
    if (slice_ns_of(0) < slices.usual_ns)
        slices.has_run_with_shorter = true;
    computing_count++;
    while (computing_count < COMPUTING)
        sched_yield();
}

static void causes_hand_overs(void *unused)
{
    (void)unused;
    for (int i = 1; i < COMPUTING; i++)
        es_spawn(computes);
    computes();
    count_shorter_slices();
}

static void test_the_watchdog_has_short_time_slices_and_no_process_inherits_them(void **state)
{
    (void)state;
    slices.usual_ns = slice_ns_of(0);
    if (!slices.usual_ns || sched_getscheduler(0) != SCHED_OTHER)
        skip_since("time slices need Linux 6.12 and SCHED_OTHER");
    is_node = true;
    assert_int_equal(es_run(causes_hand_overs, NULL, &(es_options){.schedulers = 1}), 0);
    is_node = false;
    assert_true(slices.shorter_count > 0);
    assert_false(slices.has_run_with_shorter);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_memory_of_a_retired_worker_is_not_cleared_under_a_reader),
        cmocka_unit_test(test_memory_that_a_process_may_point_at_stays_when_there_is_no_new_thread),
        cmocka_unit_test(test_nothing_runs_before_each_scheduler_has_its_thread),
        cmocka_unit_test(test_the_watchdog_has_short_time_slices_and_no_process_inherits_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
