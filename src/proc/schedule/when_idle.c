/* when_idle.c - keeps signals until their scheduler is idle or their time is over: when_idle.h. */
#include "proc/schedule/when_idle.h"

#include "base/assert.h"
#include "platform/clock.h"
#include "proc/mailbox/signal.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/slice.h"

/* Work that arrives meanwhile goes before the remaining signals, whose receivers can then gather more. */
enum { RELEASED_MAX = 32 };

/* The words of a signal's payload, and the values of the second. */
enum { WORD_DEADLINE, WORD_REST };
enum { REST_NEVER, REST_ALLOWED, REST_BEGUN };

static uint64_t signal_deadline_ns(const struct esi_message *signal)
{
    return signal ? signal->words[WORD_DEADLINE] : ESI_NO_DEADLINE;
}

/* relaxed: a hint for the watchdog. */
static void queue_set_first(struct esi_when_idle *queue, struct esi_message *first)
{
    queue->first = first;
    atomic_store_explicit(&queue->next_ns, signal_deadline_ns(first), memory_order_relaxed);
}

static struct esi_message *queue_pop(struct esi_when_idle *queue)
{
    struct esi_message *signal = queue->first;
    queue_set_first(queue, signal->next);
    return signal;
}

static void signal_release(struct esi_message *signal)
{
    struct esi_process *resting =
        signal->words[WORD_REST] == REST_BEGUN ? esi_process_slot(signal->to) : NULL;
    esi_signal_send(signal->to, signal);
    if (resting)
        esi_make_runnable(resting, true);
}

/* Sends up to `count` signals whose deadline is not after `until_ns`. Their receivers run as after a timer. */
static void queue_send(struct esi_when_idle *queue, int count, uint64_t until_ns)
{
    struct esi_gathering gathering;
    esi_events_gather(&gathering);
    for (; count > 0 && queue->first && signal_deadline_ns(queue->first) <= until_ns; count--)
        signal_release(queue_pop(queue));
    esi_events_queue(&gathering);
}

void esi_when_idle_send(struct esi_message *signal, bool may_rest)
{
    struct esi_scheduler *s = esi_worker_here()->scheduler;
    if (!s) {
        esi_signal_send(signal->to, signal);
        return;
    }
    struct esi_when_idle *queue = &s->when_idle;
    /* relaxed: an old time only makes the deadline earlier. The exact clock would cost 3 % of a delivery. */
    const uint64_t now_ns = atomic_load_explicit(&esi_node.coarse_ns, memory_order_relaxed);
    signal->words[WORD_DEADLINE] = now_ns + ESI_WHEN_IDLE_NS;
    signal->words[WORD_REST] = may_rest ? REST_ALLOWED : REST_NEVER;
    signal->next = NULL;
    if (queue->first)
        queue->last->next = signal;
    else
        queue_set_first(queue, signal);
    queue->last = signal;
}

/* A signal of this turn is the last of the queue. */
bool esi_when_idle_rest(struct esi_scheduler *s, struct esi_process *p)
{
    struct esi_message *signal = s->when_idle.first ? s->when_idle.last : NULL;
    if (!signal || signal->to != p->id || signal->words[WORD_REST] == REST_NEVER)
        return false;
    esi_assert(signal->words[WORD_REST] == REST_ALLOWED); /* I3 */
    signal->words[WORD_REST] = REST_BEGUN;
    esi_show(p, ES_STATE_RUNNABLE);
    return true;
}

bool esi_when_idle_release(struct esi_scheduler *s)
{
    if (!s->when_idle.first)
        return false;
    queue_send(&s->when_idle, RELEASED_MAX, ESI_NO_DEADLINE);
    return true;
}

void esi_when_idle_expire(struct esi_scheduler *s, uint64_t now_ns)
{
    if (signal_deadline_ns(s->when_idle.first) <= now_ns)
        queue_send(&s->when_idle, INT32_MAX, now_ns);
}

void esi_when_idle_fini(struct esi_scheduler *s)
{
    while (s->when_idle.first)
        esi_message_free(queue_pop(&s->when_idle));
}
