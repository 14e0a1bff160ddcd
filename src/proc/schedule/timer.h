/* proc/schedule/timer.h - timers on the schedulers' wheels. Higher modules decide what a timer sends, and to
 * which process.
 *
 * proc/schedule/wheel.h has the same functions in steps, for a module that does work of its own under a
 * wheel's lock. */
#ifndef PROC_SCHEDULE_TIMER_H
#define PROC_SCHEDULE_TIMER_H

#include <stdatomic.h>
#include <stdbool.h>
#include "base/wheel.h"

struct esi_timer {
    struct esi_timer_node node; /* guarded by the lock of the wheel it is on */
    _Atomic(uint16_t) wheel;    /* 1 + the number of the scheduler whose wheel it was put on; 0: none yet */
    uint8_t rings;              /* enum esi_timer_rings: what is done when it fires */
    /* is_first and slot belong to the book that holds the timer (link/timer_book.h) */
    bool is_first;
    union {
        uint32_t slot;
        /* A process's own timer is in no book, and its control block is full: hibernate_time.h. */
        int32_t hibernate_after_ms;
    };
};
_Static_assert(sizeof(struct esi_timer) == 32, "each process has one, and each message that a timer sends");

/* What happens when a timer fires. It runs with the wheel's lock held, so it is short, and starts and cancels
 * no timers. */
enum esi_timer_rings {
    ESI_RINGS_PROCESS,   /* wakes the process whose `timeout` it is: esi_alarm_rings() */
    ESI_RINGS_MESSAGE,   /* sends the message whose block holds the timer: esi_timer_rings_hook() */
    ESI_RINGS_BORROWERS, /* resumes an exiting process: esi_borrowers_time_out() */
    ESI_RINGS_SIGNAL,    /* of a struct esi_signal_timer */
};

/* When it fires, it sends `signal` to the process `signal->to`. */
struct esi_signal_timer {
    struct esi_timer timer;
    struct esi_message *signal;
};

/* Makes a timer that is not armed. */
static inline void esi_timer_init(struct esi_timer *timer, enum esi_timer_rings rings)
{
    esi_timer_node_init(&timer->node);
    timer->rings = (uint8_t)rings;
    atomic_store_explicit(&timer->wheel, 0, memory_order_relaxed);
}

/* Arms the timer on the wheel of the caller's scheduler; a thread without one uses the first scheduler's. The
 * timer must not be armed. It never fires early. Any thread. */
void esi_timer_start(struct esi_timer *timer, uint64_t deadline_ns);

/* Disarms the timer. True: it was armed and will not fire. False: it is not armed, or it has fired and its
 * effect is complete. Any thread. */
bool esi_timer_cancel(struct esi_timer *timer);

#endif
