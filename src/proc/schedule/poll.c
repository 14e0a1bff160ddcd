/* poll.c - see poll.h. */
#include "proc/schedule/poll.h"

#include "platform/poller.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"

enum { EVENTS_MAX = 64 };

static int poll_read(uint64_t deadline_ns, struct esi_poll_event events[EVENTS_MAX])
{
    const int count = esi_poller_wait(esi_node.poller, deadline_ns, events, EVENTS_MAX);
    atomic_store_explicit(&esi_node.polls, esi_node.polls + 1, memory_order_relaxed);
    return count;
}

static void poll_hand_out(const struct esi_poll_event *events, int count)
{
    struct esi_gathering gathering;
    esi_events_gather(&gathering);
    for (int i = 0; i < count; i++)
        esi_descriptor_hooks.ready(events[i].tag, events[i].ready);
    if (esi_descriptor_hooks.polled)
        esi_descriptor_hooks.polled();
    esi_events_queue(&gathering);
}

int esi_poll_until(struct esi_scheduler *s, uint64_t deadline_ns)
{
    struct esi_poll_event events[EVENTS_MAX];
    const int count = poll_read(deadline_ns, events);
    if (count > 1) /* so that a wake-up for these processes goes to another scheduler */
        esi_scheduler_end_idle(s);
    poll_hand_out(events, count);
    return count;
}

int esi_poll_now(struct esi_scheduler *s)
{
    uint32_t nobody = 0;
    /* relaxed: the first read only spares the line a write. seq_cst: as in esi_scheduler_sleep(). */
    if (atomic_load_explicit(&esi_node.polling, memory_order_relaxed) ||
        !atomic_compare_exchange_strong_explicit(&esi_node.polling, &nobody, (uint32_t)s->index + 1,
                                                 memory_order_seq_cst, memory_order_relaxed))
        return -1;
    struct esi_poll_event events[EVENTS_MAX];
    const int count = poll_read(0, events);
    /* An event moves several cache lines, so handing out takes longer than reading. */
    atomic_store_explicit(&esi_node.polling, 0, memory_order_seq_cst);
    poll_hand_out(events, count);
    return count;
}
