/* last_messages.c - stops the program's processes, and then leaves the cluster.
 *
 * A process may send while it cleans up, and the connection for that message may not exist yet. So the node
 * is still up, and the library's own processes still run. Both steps share one deadline. */
#include "cluster/node/last_messages.h"

#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include <sys/param.h>
#include "link/exit_signal.h"
#include "proc/node/stages.h"
#include "proc/process/kin.h"
#include "proc/schedule/schedule.h"

enum {
    FLUSH_MIN_MS = 500,  /* a process that ignores `shutdown` must not cost the others their messages */
    FLUSH_MAX_MS = 2000, /* for a peer that does not read */
};

/* Returns the next process that is not the library's, or ES_NO_PID. */
static es_pid program_next(uint64_t *index)
{
    for (struct esi_kin kin; esi_kin_next(index, &kin);)
        if (!kin.is_marked && !es_pid_equal(kin.pid, es_self()))
            return kin.pid;
    return ES_NO_PID;
}

/* Monitors each process, and returns their number. */
static int64_t program_ask_to_stop(void)
{
    int64_t count = 0;
    uint64_t index = 0;
    for (es_pid pid; !es_pid_is_none(pid = program_next(&index)); count++) {
        es_monitor(pid);
        esi_enter();
        if (esi_stop_claim_signal(pid.id))
            (void)!esi_shutdown_send(0, pid.id); /* without memory, the process is killed later */
        esi_leave();
    }
    return count;
}

static bool program_await(int64_t count, int64_t deadline_ns)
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

static void program_kill(void)
{
    uint64_t index = 0;
    for (es_pid pid; !es_pid_is_none(pid = program_next(&index));)
        (void)!es_send_exit(pid, es_am_kill); /* the node's last stage tries again */
}

bool esi_last_messages_deliver(int64_t timeout_ms)
{
    const int64_t count = program_ask_to_stop();
    const int64_t deadline_ns = es_deadline_in_ms(timeout_ms);
    const bool have_stopped = program_await(count, deadline_ns);
    if (!have_stopped)
        program_kill();
    const int64_t left_ms = esi_ms_until((uint64_t)deadline_ns);
    if (es_node_leave(MIN(MAX(left_ms, FLUSH_MIN_MS), FLUSH_MAX_MS)) == ES_ETIMEOUT)
        es_log(ES_LOG_WARNING, "the node stops, and its last messages may not have reached another node");
    return have_stopped;
}
