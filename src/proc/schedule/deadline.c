/* deadline.c - computes and converts the deadlines that programs pass. */
#include "proc/schedule/deadline.h"

#include <engset/node.h>
#include "base/log.h"
#include "platform/clock.h"
#include "platform/platform.h"

enum { HOUR_MS = 3600 * 1000, DAY_MS = 24 * HOUR_MS };

int64_t es_deadline_in_ms(int64_t time_ms)
{
    if (time_ms < 0)
        return time_ms == ES_INFINITY ? ES_INFINITY : 0;
    const int64_t now_ns = (int64_t)esi_clock_now_ns();
    return time_ms < (INT64_MAX - now_ns) / ESI_NS_PER_MS ? now_ns + time_ms * ESI_NS_PER_MS : ES_INFINITY;
}

/* Returns the duration that a deadline stands for; 0: it may be a time. No node runs in the first DAY_MS
 * nanoseconds of the clock, and a real clock hardly ever shows whole milliseconds. 1 is a way to say "past". */
static int64_t deadline_duration_ms(int64_t deadline_ns)
{
    if (deadline_ns <= 1 || deadline_ns > HOUR_MS * ESI_NS_PER_MS)
        return 0;
    if (deadline_ns % ESI_NS_PER_MS == 0 && !esi_platform_is_sim())
        return (uint64_t)deadline_ns < esi_clock_now_ns() ? deadline_ns / ESI_NS_PER_MS : 0;
    return deadline_ns <= DAY_MS ? deadline_ns : 0;
}

uint64_t esi_deadline_convert(int64_t deadline_ns)
{
    if (deadline_ns <= 0)
        return deadline_ns == ES_INFINITY ? ESI_NO_DEADLINE : 0;
    const int64_t duration_ms = deadline_duration_ms(deadline_ns);
    if (duration_ms)
        esi_log_limited(1, ESI_LOG_WARNING,
                        "the deadline %lld is long past, so the call does not wait: for a duration write "
                        "es_deadline_in_ms(%lld)",
                        (long long)deadline_ns, (long long)duration_ms);
    return (uint64_t)deadline_ns;
}
