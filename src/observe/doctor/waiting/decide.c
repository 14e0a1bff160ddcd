/* decide.c - the thresholds of the rules about waiting. docs/operations/doctor.md states them for users. */
#include "observe/doctor/waiting/decide.h"

#include <sys/param.h>

enum {
    SYMPTOMS_MIN = 3, /* fewer waiters, failures or messages may be a coincidence */
    LONG_QUEUE_WAITERS = 10,
    LONG_MS = 1000,
    STUCK_MS = 2000,
    CALL_TIMEOUT_MS = 5000, /* the default in OTP */
    LONG_JOB_MS = 10000,
    BACKLOG_MESSAGES = 50,
    DRAIN_MS = 60000,
    TIMEOUTS_MIN = 5,
    ERRORS_A_SECOND = 20,
    SUSPECT_ERRORS_A_SECOND = 5
};

static enum esi_severity severity_of(bool is_troubled, bool is_suspect)
{
    if (is_troubled)
        return ESI_TROUBLED;
    return is_suspect ? ESI_SUSPECT : ESI_HEALTHY;
}

/* A queue that moves. One that has just formed, or has lost a quarter, may be a burst. */
static enum esi_severity decide_slow(int64_t before, int64_t waiters, int64_t longest_ms)
{
    const bool is_slow =
        waiters >= SYMPTOMS_MIN && longest_ms >= (waiters >= LONG_QUEUE_WAITERS ? ESI_SLOW_WAIT_MS : LONG_MS);
    const bool persists = before >= SYMPTOMS_MIN && 4 * waiters > 3 * before;
    return severity_of(is_slow && persists, is_slow);
}

/* A queue that does not move. One or two callers may have asked for a long job. */
static enum esi_severity decide_stuck(const struct esi_queue_facts *queue)
{
    const bool is_long = queue->longest_ms >= STUCK_MS;
    const bool exceeds_call_timeout = MIN(queue->longest_ms, queue->end_asleep_ms) >= CALL_TIMEOUT_MS;
    /* A callback that retries for ever wakes often. */
    const bool delays_others = queue->waiters > 1 && queue->longest_ms >= LONG_JOB_MS &&
                               !queue->expects_long_job && !queue->is_back_pressure;
    return severity_of((is_long && queue->waiters >= SYMPTOMS_MIN) || delays_others || exceeds_call_timeout,
                       is_long);
}

static enum esi_severity decide_pool(const struct esi_queue_facts *queue)
{
    const bool fails = queue->pool_failures >= SYMPTOMS_MIN;
    if (queue->is_stalled && (fails || queue->longest_ms >= CALL_TIMEOUT_MS))
        return ESI_TROUBLED;
    const enum esi_severity slow = decide_slow(queue->waiters_before, queue->waiters, queue->longest_ms);
    return severity_of(slow == ESI_TROUBLED, slow == ESI_SUSPECT || fails);
}

/* A long poll has a timeout, or gets replies, or has a steady number of callers. */
static enum esi_severity decide_deferred(const struct esi_queue_facts *queue)
{
    const bool is_endless = !queue->has_deadline && !queue->departed && queue->longest_ms >= CALL_TIMEOUT_MS;
    return severity_of(is_endless && queue->waiters >= queue->waiters_before + SYMPTOMS_MIN, is_endless);
}

struct esi_queue_verdict esi_decide_queue(const struct esi_queue_facts *queue)
{
    const bool is_long = queue->longest_ms >= STUCK_MS;
    if (queue->is_start)
        return (struct esi_queue_verdict){severity_of(queue->longest_ms >= CALL_TIMEOUT_MS, is_long),
                                          ESI_CAUSE_INIT};
    if (queue->is_pool)
        return (struct esi_queue_verdict){decide_pool(queue), ESI_CAUSE_POOL};
    if (queue->state == ESI_CALL_DROPPED)
        return (struct esi_queue_verdict){severity_of(is_long, false), ESI_CAUSE_DROPPED};
    if (queue->state == ESI_CALL_DEFERRED)
        return (struct esi_queue_verdict){decide_deferred(queue), ESI_CAUSE_DEFERRED};
    if (queue->is_stalled || !queue->departed)
        return (struct esi_queue_verdict){decide_stuck(queue),
                                          queue->is_back_pressure ? ESI_CAUSE_FULL : ESI_CAUSE_STUCK};
    const enum esi_severity slow = decide_slow(queue->waiters_before, queue->waiters, queue->longest_ms);
    return (struct esi_queue_verdict){
        queue->is_back_pressure ? severity_of(false, slow != ESI_HEALTHY) : slow, ESI_CAUSE_SLOW};
}

enum esi_severity esi_decide_threads(int64_t queued_before, int64_t queued, int64_t longest_ms,
                                     int64_t idle_ms)
{
    if (queued > 0 && idle_ms >= (queued >= SYMPTOMS_MIN ? STUCK_MS : CALL_TIMEOUT_MS))
        return ESI_TROUBLED;
    return decide_slow(queued_before, queued, longest_ms);
}

bool esi_backlog_persists(const struct esi_suspect *suspect)
{
    int64_t min = INT64_MAX, max = 0;
    for (int i = 0; i < ESI_SAMPLES; i++) {
        min = MIN(min, suspect->messages.samples[i]);
        max = MAX(max, suspect->messages.samples[i]);
    }
    return suspect->has_read && !suspect->has_waiting_senders && min >= BACKLOG_MESSAGES && 2 * min >= max;
}

enum esi_severity esi_decide_backlog(const struct esi_series *messages, int64_t span_ms, int64_t delay_ms)
{
    const int64_t left = messages->samples[ESI_SAMPLES - 1], fall = messages->samples[0] - left;
    /* At the rate of its fall, the mailbox is empty within DRAIN_MS. */
    const bool drains = fall * DRAIN_MS >= left * span_ms;
    return severity_of(delay_ms >= LONG_MS && !drains, delay_ms >= LONG_MS);
}

enum esi_severity esi_decide_peer(int64_t stalled_ms, bool has_deadline, int64_t messages, int64_t waiters)
{
    const bool delays_others = messages >= LONG_QUEUE_WAITERS || waiters > 0;
    if (stalled_ms < LONG_MS)
        return ESI_HEALTHY;
    return severity_of(delays_others || (!has_deadline && stalled_ms >= CALL_TIMEOUT_MS), true);
}

enum esi_severity esi_decide_accept_queue(int64_t before, int64_t queued, int64_t limit)
{
    return severity_of(before >= SYMPTOMS_MIN && (queued >= before + SYMPTOMS_MIN || queued > limit),
                       before >= SYMPTOMS_MIN);
}

enum esi_severity esi_decide_full_listener(int64_t waited_ms)
{
    return severity_of(waited_ms >= CALL_TIMEOUT_MS, false);
}

enum esi_severity esi_decide_backoff(int64_t backoff_ms)
{
    return severity_of(backoff_ms >= CALL_TIMEOUT_MS, backoff_ms >= LONG_MS);
}

enum esi_severity esi_decide_timeouts(int64_t count, int64_t recent, bool are_deferred)
{
    return severity_of(count >= TIMEOUTS_MIN && recent > 0 && !are_deferred, count > 1);
}

enum esi_severity esi_decide_overload(int64_t sampled, int64_t left)
{
    return severity_of(left >= SYMPTOMS_MIN && 3 * left >= sampled, left >= SYMPTOMS_MIN);
}

enum esi_severity esi_decide_errors(int64_t errors, int intervals, int64_t duration_ms)
{
    const int64_t a_second = errors * 1000 / MAX(duration_ms, LONG_MS);
    return severity_of(a_second >= ERRORS_A_SECOND && intervals >= SYMPTOMS_MIN,
                       a_second >= SUSPECT_ERRORS_A_SECOND);
}
