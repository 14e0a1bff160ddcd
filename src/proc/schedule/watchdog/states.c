/* proc/schedule/watchdog/states.c - keeps the watchdog's state for each slot of esi_node.workers.
 *
 * A new thread in a slot counts its turns from the beginning, so it must not inherit the state. The watchdog
 * notices it by its id, and no other thread writes here. */
#include "proc/schedule/watchdog/states.h"

#include <string.h>
#include <sys/param.h>

static struct slot {
    pid_t tid;
    struct esi_watch_state state;
} slots[ESI_WORKERS_MAX];

static int used_count; /* the pages of the further slots are untouched */

/* The thread of a driven node or of a simulated world may have the id of the last one. */
void esi_watch_states_reset(void)
{
    memset(slots, 0, (size_t)used_count * sizeof *slots);
    used_count = 0;
}

struct esi_watch_state *esi_watch_state_of(const struct esi_worker *worker)
{
    struct slot *slot = &slots[worker->index];
    const pid_t tid = atomic_load_explicit(&worker->tid, memory_order_relaxed);
    used_count = MAX(used_count, worker->index + 1);
    if (slot->tid != tid)
        *slot = (struct slot){.tid = tid};
    return &slot->state;
}
