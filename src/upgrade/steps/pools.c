/* pools.c - waits for the first new worker of each isolated pool.
 *
 * A rehearsal before the commit could reject a correct version: a worker's init may call new code, or need a lock that
 * the old worker holds. So the check follows the commit. Meanwhile the pool keeps its callers waiting, and after a
 * failure the old version's workers serve them. */
#include "upgrade/steps/pools.h"

#include <engset/link.h>
#include "behaviour/pool_spec.h"
#include "behaviour/why.h"
#include "platform/clock.h"
#include "proc/node/status.h"
#include "proc/process/kin.h"
#include "proc/schedule/schedule.h"
#include "upgrade/load/specs.h"
#include "upgrade/trial/trial.h"

enum {
    POLL_MS = 10,
    FAILURES_MAX = 3, /* for each worker. The starts before the last step may have missed a new child */
};

/* ES_EBUSY: the pool needs more time. ES_ENOTFOUND: it has begun no start before the deadline. `failures_max` is the count
 * that it must not reach. */
static es_err pool_check(const struct esi_upgrade_plan *plan, const struct esi_pool_starts *starts,
                         int64_t failures_max, uint64_t deadline_ns)
{
    if (starts->has_succeeded)
        return ES_OK;
    if (starts->failure_count >= failures_max)
        return esi_fail_why(ES_EINVAL, starts->reason, "its workers cannot start");
    if (starts->longest_ms > plan->requests_ms)
        return es_fail(ES_ETIMEOUT, "its workers have not started in time: raise --timeout");
    const bool has_begun = starts->longest_ms > 0 || starts->failure_count > 0;
    if (has_begun || esi_clock_now_ns() < deadline_ns)
        return ES_EBUSY;
    return ES_ENOTFOUND;
}

static es_err pool_await(struct esi_upgrade_plan *plan, const struct esi_part *part, es_pid pool)
{
    const es_pool_spec *spec = ((const es_behaviour *)part->what)->calls;
    const uint64_t deadline_ns = esi_deadline_in_ms(plan->requests_ms);
    int64_t failures_max = 0;
    es_err error = ES_EBUSY;
    while (error == ES_EBUSY && !esi_trial_interrupts_command()) {
        struct esi_pool_starts starts;
        if (esi_pool_read_starts(pool, plan->requests_ms, &starts) != ES_OK)
            return ES_OK; /* it is stopping, or has just started */
        if (failures_max == 0)
            failures_max = starts.failure_count + FAILURES_MAX * (int64_t)(spec->size > 0 ? spec->size : 1);
        error = pool_check(plan, &starts, failures_max, deadline_ns);
        es_drop(starts.reason);
        if (error == ES_EBUSY)
            es_sleep(POLL_MS);
    }
    if (error == ES_ENOTFOUND)
        esi_plan_add(plan, ESI_PLAN_WARNING, part->name, NULL, 1,
                     "all its workers are still busy after --timeout, so no new one has started yet");
    if (error == ES_EINVAL || error == ES_ETIMEOUT)
        return esi_fail_within(error, "pool %s", part->name);
    return ES_OK;
}

static es_err part_await_pools(struct esi_upgrade_plan *plan, const struct esi_part *part)
{
    const es_behaviour *behaviour = part->what;
    struct esi_kin process;
    es_err error = ES_OK;
    for (uint64_t index = 0; error == ES_OK && esi_kin_next(&index, &process);) {
        es_info info;
        if (es_process_info(process.pid, &info) && (uintptr_t)info.function == (uintptr_t)behaviour->main)
            error = pool_await(plan, part, process.pid);
    }
    return error;
}

es_err esi_steps_await_pools(struct esi_upgrade_plan *plan)
{
    es_err error = ES_OK;
    if (plan->is_way_back || plan->requests_ms == 0 || esi_node_is_simulated())
        return ES_OK;
    for (size_t i = 0; error == ES_OK && i < plan->to->part_count; i++) {
        const struct esi_part *part = plan->to->parts[i];
        const struct esi_part *before = esi_version_part(plan->from, part->kind, part->name);
        if (before && esi_part_is_isolated_pool(before) && esi_part_is_isolated_pool(part))
            error = part_await_pools(plan, part);
    }
    return error;
}
