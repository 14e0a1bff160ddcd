/* state.c - keeps the state of the open release, and returns the figures of its versions. */
#include "upgrade/release/state.h"

#include <engset/event.h>
#include "base/assert.h"
#include "proc/process/kin.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"

struct esi_release esi_release = {.crashes_fd = -1};

const char *esi_release_good(void)
{
    return esi_record_good(&esi_release.record, 0);
}

struct esi_crashes esi_release_crashes_of(const struct esi_version *version)
{
    return (struct esi_crashes){version->crashes, esi_active_now_ns() - version->since_ns};
}

struct esi_crashes esi_release_timeouts_of(const struct esi_version *version)
{
    return (struct esi_crashes){esi_release.timeouts[version - esi_versions],
                                esi_release_crashes_of(version).time_ns};
}

struct esi_version *esi_release_version_of(const void *function)
{
    if ((uintptr_t)function == (uintptr_t)es_event_manager.main)
        return esi_version_current;
    return esi_version_at((uintptr_t)function);
}

int64_t esi_release_reductions(const struct esi_version *version, int64_t *processes)
{
    int64_t sum = 0;
    struct esi_kin process;
    *processes = 0;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        es_info info;
        if (!es_process_info(process.pid, &info) ||
            !esi_span_has(esi_version_span(version), (uintptr_t)info.function))
            continue;
        sum += info.reductions;
        if (++*processes % 4096 == 0)
            es_yield();
    }
    return sum;
}
