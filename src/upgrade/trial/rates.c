/* rates.c - keeps the timeouts and failures of each version, and the rates with which a trial compares them. */
#include "upgrade/trial/rates.h"

#include <engset/event.h>
#include "proc/process/kin.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"

static _Atomic int64_t timeouts[ESI_VERSIONS],
    failures[ESI_VERSIONS]; /* by slot, since the version's `since_ns` */
static _Atomic(bool) has_good_rates;
static _Atomic int64_t good_crashes, good_timeouts, good_failures, good_time_ns;

void esi_release_begin_rates(struct esi_version *version)
{
    timeouts[version - esi_versions] = 0;
    failures[version - esi_versions] = 0;
    version->since_ns = esi_active_now_ns();
}

void esi_release_count_timeout(const struct esi_version *version)
{
    timeouts[version - esi_versions]++;
}

void esi_release_add_failure(const struct esi_version *version)
{
    failures[version - esi_versions]++;
}

struct esi_crashes esi_release_crashes_of(const struct esi_version *version)
{
    return (struct esi_crashes){version->crashes, esi_active_now_ns() - version->since_ns};
}

struct esi_crashes esi_release_timeouts_of(const struct esi_version *version)
{
    return (struct esi_crashes){timeouts[version - esi_versions], esi_release_crashes_of(version).time_ns};
}

struct esi_crashes esi_release_failures_of(const struct esi_version *version)
{
    return (struct esi_crashes){failures[version - esi_versions], esi_release_crashes_of(version).time_ns};
}

void esi_release_keep_good_rates(const struct esi_version *good)
{
    has_good_rates = good != NULL;
    good_crashes = good ? good->crashes : 0;
    good_timeouts = good ? esi_release_timeouts_of(good).count : 0;
    good_failures = good ? esi_release_failures_of(good).count : 0;
    good_time_ns = good ? esi_release_crashes_of(good).time_ns : 0;
}

bool esi_release_has_good_rates(void)
{
    return has_good_rates;
}

struct esi_crashes esi_release_good_crashes(void)
{
    return (struct esi_crashes){good_crashes, good_time_ns};
}

struct esi_crashes esi_release_good_timeouts(void)
{
    return (struct esi_crashes){good_timeouts, good_time_ns};
}

struct esi_crashes esi_release_good_failures(void)
{
    return (struct esi_crashes){good_failures, good_time_ns};
}

struct esi_version *esi_release_version_of(const void *function)
{
    if ((uintptr_t)function == (uintptr_t)es_event_manager.main)
        return esi_version_current;
    return esi_version_at((uintptr_t)function);
}

int64_t esi_release_reductions(const struct esi_version *version, int64_t *processes)
{
    enum { YIELD_EVERY = 4096 };
    int64_t sum = 0;
    struct esi_kin process;
    *processes = 0;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        es_info info;
        if (!es_process_info(process.pid, &info) ||
            !esi_span_has(esi_version_span(version), (uintptr_t)info.function))
            continue;
        sum += info.reductions;
        *processes += 1;
        if (*processes % YIELD_EVERY == 0)
            es_yield();
    }
    return sum;
}
