/* tests/support/near_deadline.h - for simulated stories in which work finishes just as a timeout expires. */
#ifndef TESTS_SUPPORT_NEAR_DEADLINE_H
#define TESTS_SUPPORT_NEAR_DEADLINE_H

#include "expect.h"

/* Runs the next statement with `work_ms` at 1 ms before `timeout_ms`, at it, and 1 ms after it. */
#define FOR_EACH_NEAR(work_ms, timeout_ms) \
    for (int64_t work_ms = (timeout_ms)-1; work_ms <= (timeout_ms) + 1; work_ms++)

/* Expects success before the deadline and ES_ETIMEOUT after it. At the deadline both are right. */
#define EXPECT_BY_DEADLINE(error, work_ms, timeout_ms) \
    EXPECT(is_by_deadline((error), (work_ms) - (timeout_ms)))

static inline bool is_by_deadline(es_err error, int64_t late_ms)
{
    if (error == ES_OK)
        return late_ms <= 0;
    return error == ES_ETIMEOUT && late_ms >= 0;
}

#endif
