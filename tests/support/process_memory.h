/* tests/support/process_memory.h - how much memory the processes of the node have: for tests of what stays
 * after an event. */
#ifndef TESTS_SUPPORT_PROCESS_MEMORY_H
#define TESTS_SUPPORT_PROCESS_MEMORY_H

#include <engset/process.h>

/* In bytes, of at most 64 processes. */
static inline int64_t memory_of_processes(void)
{
    es_pid pids[64];
    es_info info;
    int64_t bytes = 0;
    for (int64_t i = es_processes(pids, 64); i-- > 0;)
        if (es_process_info(pids[i], &info))
            bytes += (int64_t)info.memory_bytes;
    return bytes;
}

/* In bytes, when `pid` waits: a server still has the request when its caller has the reply. 0: it has ended. */
static inline int64_t memory_when_waiting(es_pid pid)
{
    for (es_info info; es_process_info(pid, &info); es_yield())
        if (info.state == ES_STATE_WAITING)
            return es_process_info(pid, &info) ? info.memory_bytes : 0; /* the first reading may be mixed */
    return 0;
}

#endif
