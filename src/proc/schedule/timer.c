/* timer.c - timers on the schedulers' wheels, each wheel under its lock. */
#include "proc/schedule/timer.h"

#include "platform/clock.h"
#include "proc/node/hooks.h"
#include "proc/process/borrowers.h"
#include "proc/process/cycle.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wheel.h"

void esi_timer_start(struct esi_timer *timer, uint64_t deadline_ns)
{
    unsigned wheel = esi_wheel_here();
    esi_wheel_lock(wheel);
    bool must_rouse = esi_timer_arm(timer, wheel, deadline_ns);
    esi_wheel_unlock(wheel);
    if (must_rouse)
        esi_wheel_rouse(wheel);
}

bool esi_timer_cancel(struct esi_timer *timer)
{
    unsigned wheel = atomic_load_explicit(&timer->wheel, memory_order_relaxed);
    if (!wheel)
        return false;
    esi_wheel_lock(wheel - 1);
    bool was_armed = esi_wheel_is_armed(&timer->node);
    if (was_armed)
        esi_timer_disarm(timer);
    esi_wheel_unlock(wheel - 1);
    return was_armed;
}

/* The calls of a cycle often time out together. Only before the first alarm do all their processes sleep. */
static void timer_wake_process(struct esi_timer *timer, struct esi_cycle **cycles)
{
    if (esi_cycle_hooks.before_alarm)
        esi_cycle_hooks.before_alarm(ESI_CONTAINER_OF(timer, struct esi_process, timeout), cycles);
    esi_alarm_rings(timer);
}

static void timer_send_signal(struct esi_timer *timer)
{
    struct esi_message *signal = ESI_CONTAINER_OF(timer, struct esi_signal_timer, timer)->signal;
    esi_signal_send(signal->to, signal);
}

void esi_scheduler_fire_timers(struct esi_scheduler *scheduler, uint64_t now_ns)
{
    /* relaxed: a hint; another thread that starts an earlier timer wakes this scheduler. */
    if (now_ns < atomic_load_explicit(&scheduler->wheel_next_ns, memory_order_relaxed))
        return;
    struct esi_cycle *cycles = NULL;
    struct esi_list fired;
    esi_list_init(&fired);
    struct esi_gathering gathering;
    esi_events_gather(&gathering);
    esi_wheel_lock((unsigned)scheduler->index);
    esi_wheel_expire(&scheduler->wheel, now_ns, &fired);
    for (struct esi_list *it; (it = esi_list_pop_front(&fired));) {
        struct esi_timer *timer = ESI_CONTAINER_OF(it, struct esi_timer, node.in_wheel);
        if (timer->rings == ESI_RINGS_MESSAGE)
            esi_timer_rings_hook(timer);
        else if (timer->rings == ESI_RINGS_BORROWERS)
            esi_borrowers_time_out(timer);
        else if (timer->rings == ESI_RINGS_SIGNAL)
            timer_send_signal(timer);
        else
            timer_wake_process(timer, &cycles);
    }
    atomic_store_explicit(&scheduler->wheel_next_ns, esi_wheel_next(&scheduler->wheel), memory_order_seq_cst);
    esi_wheel_unlock((unsigned)scheduler->index);
    esi_events_queue(&gathering);
    if (cycles)
        esi_cycle_hooks.log(&cycles);
}

uint64_t esi_deadline_in_ms(int64_t time_ms)
{
    if (time_ms == ES_INFINITY)
        return ESI_NO_DEADLINE;
    uint64_t now = esi_clock_now_ns(), span;
    if (__builtin_mul_overflow((uint64_t)time_ms, ESI_NS_PER_MS, &span) ||
        __builtin_add_overflow(now, span, &span))
        return ESI_NO_DEADLINE - 1;
    return span;
}

int64_t esi_ms_until(uint64_t deadline_ns)
{
    uint64_t now_ns = esi_clock_now_ns();
    if (deadline_ns == ESI_NO_DEADLINE)
        return ES_INFINITY;
    return now_ns >= deadline_ns ? 0 : (int64_t)((deadline_ns - now_ns + ESI_NS_PER_MS - 1) / ESI_NS_PER_MS);
}
