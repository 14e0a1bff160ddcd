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

static void test_the_next_work_is_due_with_the_earliest_job(void **state)
{
    static struct esi_quiet_job jobs[2] = {{.bout = finishes}, {.bout = finishes}};
    static struct esi_worker worker;
    (void)state;
    for (int earliest = 0; earliest < 2; earliest++) {
        for (int i = 0; i < 2; i++)
            esi_quiet_start(&jobs[i], i == earliest ? SOON_NS : LATE_NS);
        worker.slice++; /* a process ran */
        assert_int_equal(esi_quiet_work(&worker, 0), SOON_NS);
        assert_true(esi_quiet_begin(&jobs[earliest]));
        assert_int_equal(esi_quiet_work(&worker, SOON_NS), LATE_NS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_next_work_is_due_with_the_earliest_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
