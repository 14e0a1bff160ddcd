/* proc/schedule/debugger.c - restarts the timeouts of calls, requests and queries after a stop in a debugger.
 *
 * A stop is a pause of active_time.h that ends while the program is traced. Other pauses, such as those of an
 * overloaded machine, restart nothing. Timers and leases never ask here: they must keep to the real time. */
#include <engset/node.h>

#include <stdatomic.h>
#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "platform/proc_self.h"
#include "proc/schedule/active_time.h"

/* The ends of the last pause that was examined, and of the last stop; 0: there was none. Both are seq_cst: a
 * thread that sees a pause as examined also sees whether it was a stop. */
static _Atomic(uint64_t) examined_ns, stop_end_ns;

int64_t esi_deadline_after_debugger(int64_t deadline_ns, int64_t timeout_ms)
{
    enum { LIMIT_MAX_MS = INT32_MAX };
    if (deadline_ns == ES_INFINITY || timeout_ms <= 0)
        return deadline_ns;
    const int64_t limit_ns = (timeout_ms < LIMIT_MAX_MS ? timeout_ms : LIMIT_MAX_MS) * (int64_t)ESI_NS_PER_MS;
    const uint64_t pause_end_ns = esi_pause_end_ns();
    if (!pause_end_ns || (int64_t)pause_end_ns + limit_ns <= deadline_ns)
        return deadline_ns;
    if (pause_end_ns != examined_ns) {
        const uint32_t before = esi_uninterrupted_begin(); /* a kill would leak the descriptor of /proc */
        if (esi_proc_is_traced())
            stop_end_ns = pause_end_ns;
        examined_ns = pause_end_ns;
        esi_uninterrupted_end(before);
    }
    const int64_t end_ns = (int64_t)stop_end_ns;
    return end_ns && end_ns + limit_ns > deadline_ns ? end_ns + limit_ns : deadline_ns;
}
