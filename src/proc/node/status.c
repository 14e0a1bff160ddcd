/* proc/node/status.c - reads the node's state and options for other modules. */
#include "proc/affinity/dedicated.h"
#include "proc/node/status.h"

#include "proc/schedule/worker.h"

bool esi_node_is_up(void)
{
    return esi_node.state == ESI_NODE_UP;
}

bool esi_node_is_driven(void)
{
    return esi_node.is_driven;
}

bool esi_node_is_simulated(void)
{
    return esi_node.is_sim;
}

const char *esi_node_program_name(void)
{
    return esi_node.name;
}

int esi_node_stranded_count(void)
{
    return atomic_load_explicit(&esi_node.stranded_count, memory_order_relaxed);
}

int esi_node_spare_thread_limit(void)
{
    return esi_node_options.spare_thread_limit;
}

int esi_node_dedicated_thread_limit(void)
{
    return esi_dedicated_limit();
}

/* relaxed: the number is only shown. */
int64_t esi_node_runnable_count(void)
{
    int64_t count = 0;
    for (int i = 0; i < esi_node.scheduler_count; i++)
        count += atomic_load_explicit(&esi_node.schedulers[i].runq.length, memory_order_relaxed);
    return count;
}

struct esi_pool *esi_node_pool(void)
{
    return &esi_node.pool;
}
