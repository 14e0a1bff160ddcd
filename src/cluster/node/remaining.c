/* remaining.c - stops the program's processes while the node is still up.
 *
 * A process may send while it cleans up, and the connection for that message may not exist yet. So the
 * library's own processes keep running. */
#include "cluster/node/remaining.h"

#include <engset/link.h>
#include <engset/receive.h>
#include "link/exit_signal.h"
#include "proc/node/stages.h"
#include "proc/process/kin.h"
#include "proc/schedule/schedule.h"

/* Returns the next process that is not the library's, or ES_NO_PID. */
static es_pid remaining_next(uint64_t *index)
{
    for (struct esi_kin kin; esi_kin_next(index, &kin);)
        if (!kin.is_marked && !es_pid_equal(kin.pid, es_self()))
            return kin.pid;
    return ES_NO_PID;
}

/* Monitors each process, and returns their number. */
static int64_t remaining_ask_to_stop(void)
{
    int64_t count = 0;
    uint64_t index = 0;
    for (es_pid pid; !es_pid_is_none(pid = remaining_next(&index)); count++) {
        es_monitor(pid);
        esi_enter();
        if (esi_stop_claim_signal(pid.id))
            (void)!esi_shutdown_send(0, pid.id); /* without memory, the process is killed later */
        esi_leave();
    }
    return count;
}

static bool remaining_await(int64_t count, int64_t deadline_ns)
{
    while (count > 0)
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, ES_ANY))
                count--;
            es_after(esi_ms_until((uint64_t)deadline_ns))
                return false;
        }
    return true;
}

static void remaining_kill(void)
{
    uint64_t index = 0;
    for (es_pid pid; !es_pid_is_none(pid = remaining_next(&index));)
        (void)!es_send_exit(pid, es_am_kill); /* the node's last stage tries again */
}

bool esi_remaining_stop(int64_t deadline_ns)
{
    const int64_t count = remaining_ask_to_stop();
    if (remaining_await(count, deadline_ns))
        return true;
    remaining_kill();
    return false;
}
