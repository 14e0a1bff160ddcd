/* promotion.c - decides when a trial is passed.
 *
 * The version needs its trial time and its reductions, a health check that passes, no recent timeout or
 * failure beyond the rate of the known good version, no excess errors, and free descriptors. Only finished work
 * counts: the callbacks that run at that moment must return. */
#include "upgrade/trial/promotion.h"
#include "platform/clock.h"

#include <engset/logger.h>
#include <string.h>
#include "port/reserve.h"
#include "proc/schedule/active_time.h"
#include "upgrade/switch/process_name.h"
#include "upgrade/trial/hang.h"
#include "upgrade/trial/health.h"
#include "upgrade/trial/responses.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/notes.h"
#include "upgrade/trial/scores.h"
#include "upgrade/release/state.h"
#include "proc/process/process.h"

enum { START_REDUCTIONS = 10 };
/* A check reads all processes, so a node with many of them checks less often. */
enum { CHECK_MIN_MS = 100, CHECK_MAX_MS = 1000, PROCESSES_PER_MS = 100 };
enum { HANG_MIN_MS = 5000, HANG_MAX_MS = 60000 };

static struct {
    int64_t next_ns;
    int64_t timeouts, failures; /* the counts at the last check */
    int64_t quiet_ns;           /* when the latest of them stops being recent */
    int64_t ready_ns;           /* since when it only waits for running callbacks; 0: not yet */
    bool has_warned;
} promotion;

static int64_t reductions_before; /* of the current version's processes, when its trial began */

void esi_promotion_count_work(const struct esi_version *version)
{
    int64_t processes;
    reductions_before = version ? esi_release_reductions(version, &processes) : 0;
}

void esi_promotion_reset(void)
{
    memset(&promotion, 0, sizeof promotion);
    esi_hang_reset();
    esi_health_reset();
    esi_release_note_clear(ESI_NOTE_TRIAL_DESCRIPTORS);
}

/* Returns the time of a trial, within these limits. */
static int64_t promotion_time_ns(int64_t min_ms, int64_t max_ms)
{
    const int64_t trial_ms = esi_release_options.trial_ms;
    if (trial_ms == ES_INFINITY || trial_ms > max_ms)
        return max_ms * ESI_NS_PER_MS;
    return (trial_ms < min_ms ? min_ms : trial_ms) * ESI_NS_PER_MS;
}

int64_t esi_promotion_hang_ns(void)
{
    return promotion_time_ns(HANG_MIN_MS, HANG_MAX_MS);
}

int64_t esi_promotion_period_ms(void)
{
    return promotion_time_ns(CHECK_MIN_MS, CHECK_MAX_MS) / ESI_NS_PER_MS +
           esi_table_count() / PROCESSES_PER_MS;
}

static bool promotion_has_time_and_work(const struct esi_version *version)
{
    const es_release_options *options = &esi_release_options;
    int64_t processes;
    if (options->trial_ms == ES_INFINITY || esi_scores_time_ns(version) / ESI_NS_PER_MS < options->trial_ms)
        return false;
    const int64_t used = esi_release_reductions(version, &processes) - reductions_before;
    return (used > 0 ? used : 0) + START_REDUCTIONS * version->scores.counts[ESI_SCORE_STARTS] >=
           options->trial_reductions;
}

static void promotion_warn(es_pid pid)
{
    char process[ESI_DESCRIPTION_BYTES];
    esi_process_describe(pid, process, sizeof process);
    es_log(ES_LOG_WARNING,
           "release: version %s stays on trial until %s returns from its callback: promote it, or roll it "
           "back with --kill",
           esi_version_current->name, process);
    promotion.has_warned = true;
}

static bool promotion_is_delayed(struct esi_crashes now, int64_t last_count, struct esi_crashes good)
{
    return now.count > last_count && esi_verdict_rate_is_higher(now, good);
}

/* Updates the note. */
static bool promotion_lacks_descriptors(const struct esi_version *version)
{
    const bool are_short = esi_descriptors_are_short();
    if (are_short)
        esi_release_note_set(ESI_NOTE_TRIAL_DESCRIPTORS,
                             "version %s stays on trial while the node has almost no descriptors left. If it "
                             "leaks them, roll it back: engset rollback NODE %s",
                             version->name, version->name);
    else
        esi_release_note_clear(ESI_NOTE_TRIAL_DESCRIPTORS);
    return are_short;
}

static bool promotion_is_due(const struct esi_version *version)
{
    const int64_t hang_ns = esi_promotion_hang_ns();
    esi_hang_scan();
    const int64_t now_ns = esi_active_now_ns();
    esi_hang_check(hang_ns);
    esi_health_poll();
    const struct esi_crashes timeouts = esi_score_of(version, ESI_SCORE_TIMEOUTS);
    const struct esi_crashes failures = esi_score_of(version, ESI_SCORE_FAILURES);
    if (promotion_is_delayed(timeouts, promotion.timeouts, esi_score_of_baseline(ESI_SCORE_TIMEOUTS)) ||
        promotion_is_delayed(failures, promotion.failures, esi_score_of_baseline(ESI_SCORE_FAILURES)))
        promotion.quiet_ns = now_ns + hang_ns;
    promotion.timeouts = timeouts.count;
    promotion.failures = failures.count;
    const bool has_excess_errors = esi_responses_check();
    const bool lacks_descriptors = promotion_lacks_descriptors(version);
    const bool has_faults =
        has_excess_errors || lacks_descriptors || now_ns < promotion.quiet_ns || !esi_health_is_good();
    if (has_faults || !promotion_has_time_and_work(version)) {
        promotion.ready_ns = 0;
        return false;
    }
    if (!promotion.ready_ns)
        promotion.ready_ns = now_ns;
    const es_pid busy = esi_hang_since(promotion.ready_ns);
    if (!es_pid_is_none(busy) && promotion.ready_ns < now_ns && !promotion.has_warned)
        promotion_warn(busy);
    return es_pid_is_none(busy) && !esi_trial_is_falling_back();
}

bool esi_promotion_check(int64_t *wait_ms)
{
    const int64_t now_ns = es_now_ns();
    const bool checks = now_ns >= promotion.next_ns;
    if (checks)
        promotion.next_ns = now_ns + esi_promotion_period_ms() * ESI_NS_PER_MS;
    *wait_ms = (promotion.next_ns - now_ns + ESI_NS_PER_MS - 1) / ESI_NS_PER_MS;
    esi_active_watch(*wait_ms);
    return checks && promotion_is_due(esi_version_current);
}
