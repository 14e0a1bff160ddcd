/* quiet.c - proves when an idle worker thread comes back for the idle jobs. */
#include "proc/schedule/quiet.h"

#include "case.h"
#include "platform/clock.h"
#include "proc/node/node.h"
#include "proc/schedule/worker.h"

enum { SOON_NS = 10, LATE_NS = 5000 };

static uint64_t finishes(struct esi_worker *worker, uint64_t now_ns)
{
    (void)worker, (void)now_ns;
    return ESI_NO_DEADLINE;
}

static struct esi_quiet_job jobs[2] = {{.bout = finishes}, {.bout = finishes}};
static struct esi_worker worker;

TEST(test_the_next_work_is_due_with_the_earliest_job)
{
    for (int earliest = 0; earliest < 2; earliest++) {
        for (int i = 0; i < 2; i++)
            esi_quiet_start(&jobs[i], i == earliest ? SOON_NS : LATE_NS);
        worker.slice++; /* a process ran */
        assert_int_equal(esi_quiet_work(&worker, 0), SOON_NS);
        assert_true(esi_quiet_begin(&jobs[earliest]));
        assert_int_equal(esi_quiet_work(&worker, SOON_NS), LATE_NS);
    }
}

static int flushes;

static void counts(struct esi_scheduler *scheduler)
{
    (void)scheduler;
    flushes++;
}

TEST(test_a_scheduler_wakes_once_for_its_flush_while_another_does_the_job)
{
    static struct esi_scheduler scheduler;
    worker.scheduler = &scheduler;
    jobs[0].flush = counts;
    esi_quiet_start(&jobs[0], SOON_NS);
    esi_quiet_start(&jobs[1], 0);
    jobs[0].due_ns = 0;
    jobs[0].is_taken = 1;
    worker.slice++;
    assert_int_equal(esi_quiet_work(&worker, 0), SOON_NS);
    assert_int_equal(flushes, 0);
    esi_quiet_begin(&jobs[0]);
    assert_int_equal(esi_quiet_work(&worker, SOON_NS), ESI_NO_DEADLINE);
    assert_int_equal(flushes, 1);
    assert_true(esi_quiet_begin(&jobs[0])); /* another pass follows */
}
