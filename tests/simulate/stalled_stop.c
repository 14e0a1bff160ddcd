/* stalled_stop.c - a world whose thread stands still during the stop leaves no process to the next world. */
#include <dlfcn.h>
#include <engset.h>
#include <engset/simulate.h>
#include <errno.h>
#include <semaphore.h>
#include "case.h"
#include "proc/schedule/worker.h"

enum { STALL_TIMEOUTS = 1000 }; /* of 50 ms: longer than all limits of the stop */

static _Atomic(int) timeouts_left;

/* The thread that stops the node counts time by these timeouts. During the stall they take none. */
int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *until)
{
    if (timeouts_left == 0) {
        __typeof__(sem_clockwait) *real = (__typeof__(real))dlsym(RTLD_NEXT, "sem_clockwait");
        return real(semaphore, clock, until);
    }
    timeouts_left--;
    errno = ETIMEDOUT;
    return -1;
}

static void stalls_at_shutdown(void)
{
    es_trap_exit(true);
    es_receive
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, es_am_shutdown))
            timeouts_left = STALL_TIMEOUTS;
    while (timeouts_left > 0 && esi_node.state != ESI_NODE_STOPPED)
        usleep(1000);
}

static void waits_for_a_kill(void)
{
    es_trap_exit(true);
    es_sleep(ES_INFINITY);
}

static void starts_both(void *unused)
{
    (void)unused;
    es_spawn(stalls_at_shutdown);
    es_spawn(waits_for_a_kill);
    es_sleep(1); /* the clock advances when both wait */
}

static void counts_processes(void *count)
{
    *(int64_t *)count = es_processes(NULL, 0);
}

TEST(a_world_that_stalls_during_its_stop_leaves_no_process)
{
    int64_t count = 0;
    assert_int_equal(es_simulate(starts_both, NULL, NULL), 0);
    assert_int_equal(es_simulate(counts_processes, &count, NULL), 0);
    assert_int_equal(count, 1);
    assert_int_equal(timeouts_left, 0);
}
