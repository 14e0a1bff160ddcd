/* no_thread.c - reports that a hand-over has found no thread for a scheduler.
 *
 * A log handler that cannot start its thread writes in the watchdog's. */
#include "proc/schedule/no_thread.h"

#include "base/assert.h"
#include "base/log.h"
#include "platform/clock.h"
#include "proc/schedule/worker.h"

#define LASTS_NS  ESI_NS_PER_S
#define REPEAT_NS (60 * ESI_NS_PER_S)

#define CURES                                                                                        \
    "Let socket calls wait without a thread: ES_COOPERATE; in the program's source, es_cooperate() " \
    "for a library. engset doctor names the calls that block. Or raise "

static struct {
    _Atomic(enum esi_no_thread) cause;
    _Atomic(uint64_t) until_ns;
    uint64_t log_at_ns[ESI_NO_THREAD_REFUSED + 1]; /* the watchdog's */
} shortage;

void esi_no_thread_reset(void)
{
    shortage.until_ns = 0;
    shortage.log_at_ns[ESI_NO_THREAD_SPARE_LIMIT] = shortage.log_at_ns[ESI_NO_THREAD_REFUSED] = 0;
}

void esi_no_thread_report(enum esi_no_thread cause)
{
    esi_assert(cause != ESI_NO_THREAD_NONE);
    const uint64_t now = esi_clock_now_ns();
    shortage.cause = cause;
    shortage.until_ns = now + LASTS_NS;
    if (now < shortage.log_at_ns[cause])
        return;
    shortage.log_at_ns[cause] = now + REPEAT_NS;
    if (cause == ESI_NO_THREAD_SPARE_LIMIT)
        esi_log(ESI_LOG_ERROR,
                "no thread is left, so a scheduler is stalled: processes that block or compute occupy all %d "
                "spare threads. " CURES "ES_DEDICATED_THREADS for those that block, or ES_SPARE_THREADS",
                esi_node_options.spare_thread_limit);
    else
        esi_log(ESI_LOG_ERROR,
                "no thread is left, so a scheduler is stalled: the node has %d worker threads, and the OS "
                "refuses "
                "another: " ESI_NO_THREAD_OS_LIMITS ". " CURES "that limit",
                (int)esi_node.worker_count);
}

enum esi_no_thread esi_no_thread_now(void)
{
    return esi_clock_now_ns() < shortage.until_ns ? shortage.cause : ESI_NO_THREAD_NONE;
}
