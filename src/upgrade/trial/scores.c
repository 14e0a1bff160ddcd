/* scores.c - resets, copies and reads the scores of a version. */
#include "upgrade/trial/scores.h"

#include <engset/event.h>
#include "backtrace/symbol.h"
#include "base/uninterrupted.h"
#include "proc/process/kin.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"

struct esi_baseline esi_baseline = {.lock = PTHREAD_MUTEX_INITIALIZER};

static const struct esi_scores no_scores;

/* Other threads keep counting meanwhile, so this is no assignment of the struct. */
static void scores_copy(struct esi_scores *to, const struct esi_scores *from)
{
    for (enum esi_score score = 0; score < ESI_SCORES; score++)
        to->counts[score] = from->counts[score];
    to->failing_supervisor = from->failing_supervisor;
    to->last_timed_out = from->last_timed_out;
    to->last_failure = from->last_failure;
    const uint32_t before = esi_uninterrupted_lock(&esi_baseline.lock);
    to->kinds = from->kinds;
    esi_uninterrupted_unlock(&esi_baseline.lock, before);
}

static void version_find_lacking_functions(struct esi_version *version)
{
    const struct esi_kinds *old = &esi_baseline.scores.kinds;
    const es_application *application = version->application;
    const uintptr_t code =
        application->supervisor ? (uintptr_t)application->supervisor->main : (uintptr_t)application->start;
    for (int i = 0; i < old->count; i++)
        version->scores.lacks_function[i] = !esi_symbol_exists(code, old->all[i].kind.function);
}

void esi_scores_begin(struct esi_version *version)
{
    scores_copy(&version->scores, &no_scores);
    version->scores.since_ns = esi_active_now_ns();
    version_find_lacking_functions(version);
}

void esi_baseline_set(const struct esi_version *good)
{
    esi_baseline.is_known = good != NULL;
    esi_baseline.time_ns = good ? esi_scores_time_ns(good) : 0;
    scores_copy(&esi_baseline.scores, good ? &good->scores : &no_scores);
}

int64_t esi_scores_time_ns(const struct esi_version *version)
{
    return esi_active_now_ns() - version->scores.since_ns;
}

struct esi_crashes esi_score_of(const struct esi_version *version, enum esi_score score)
{
    return (struct esi_crashes){version->scores.counts[score], esi_scores_time_ns(version)};
}

struct esi_crashes esi_score_of_baseline(enum esi_score score)
{
    return (struct esi_crashes){esi_baseline.scores.counts[score], esi_baseline.time_ns};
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
