/* blocking_block.h - what the tests of ES_BLOCKING and of `.blocks` ask the runtime. */
#ifndef TESTS_STORY_BLOCKING_BLOCK_H
#define TESTS_STORY_BLOCKING_BLOCK_H

#include <engset.h>
#include "proc/affinity/affinity.h"
#include "proc/schedule/worker.h"
#include "story.h"

/* Is the caller in a block, and has its scheduler gone? The watchdog alone never leaves a process so. */
static inline bool runs_alone(void)
{
    const struct esi_worker *w = esi_worker_self();
    return esi_is_in_blocking(w->current) && !w->holds;
}

/* Has the process left its block, and kept no pin? */
static inline bool is_unpinned(es_pid pid)
{
    es_info info;
    return es_process_info(pid, &info) && !info.pinned;
}

static inline int reserved_count(void)
{
    int count = 0;
    for (int i = 0; i < esi_worker_slots(); i++)
        count += esi_node.workers[i] ? esi_node.workers[i]->resident_count : 0;
    return count;
}

/* A process gives its pin back after its DOWN is sent. */
static inline bool no_thread_stays_reserved(void)
{
    for (int i = 0; i < STORY_PATIENCE_MS && reserved_count(); i++)
        es_sleep(1);
    return reserved_count() == 0;
}

#endif
