/* proc/schedule/active_time.c - a clock that stands while the whole program is paused. */
#include "proc/schedule/active_time.h"

#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "platform/platform.h"

/* LATE_NS: the watchdog may wait that long for a core. */
enum { TICK_NS = 100000000, LATE_NS = ESI_PAUSE_COUNTED_NS - TICK_NS, WATCH_MS = 3000 };
#define RECENT_MAX_NS (5 * (uint64_t)ESI_NS_PER_S)

/* Guards the changes of the next four. No other lock is taken under it. All accesses are seq_cst: a reader that
 * sees a new `overdue_ns` also sees the pause that was added before. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static _Atomic(uint64_t) overdue_ns = ESI_NO_DEADLINE; /* from then on the program counts as paused */
static _Atomic(uint64_t) paused_ns;                    /* the sum of all pauses */
static _Atomic(uint64_t) resumed_ns, recent_until_ns;  /* of the last one; 0: there was none */

static _Atomic(uint64_t) watched_until_ns;

/* Under the lock. A watchdog that stays away slows the clock, and does not stop it. */
static void active_note_pause(uint64_t now_ns)
{
    if (now_ns <= overdue_ns)
        return;
    const uint64_t length_ns = now_ns - overdue_ns + LATE_NS;
    paused_ns += now_ns - overdue_ns;
    resumed_ns = now_ns;
    recent_until_ns = now_ns + (length_ns < RECENT_MAX_NS ? length_ns : RECENT_MAX_NS);
    overdue_ns = now_ns + LATE_NS;
}

/* Returns the monotonic time, after it has noted a pause that has just ended. */
static uint64_t active_settle(void)
{
    const uint64_t now_ns = esi_clock_now_ns();
    if (now_ns > overdue_ns) {
        const uint32_t before = esi_uninterrupted_lock(&lock);
        active_note_pause(now_ns);
        esi_uninterrupted_unlock(&lock, before);
    }
    return now_ns;
}

static void active_watch_from(uint64_t now_ns, int64_t time_ms)
{
    enum { TIME_MAX_MS = INT32_MAX };
    const uint64_t needed_ns =
        now_ns + (uint64_t)(time_ms < TIME_MAX_MS ? time_ms : TIME_MAX_MS) * ESI_NS_PER_MS;
    /* With a second more, most calls only read. */
    for (uint64_t until_ns = watched_until_ns; until_ns < needed_ns;)
        if (atomic_compare_exchange_weak(&watched_until_ns, &until_ns, needed_ns + ESI_NS_PER_S))
            return;
}

int64_t esi_active_now_ns(void)
{
    if (esi_platform_is_sim())
        return (int64_t)esi_clock_now_ns();
    for (;;) {
        const uint64_t before_ns = paused_ns, now_ns = active_settle();
        if (paused_ns != before_ns) /* `now_ns` may be from before that pause */
            continue;
        active_watch_from(now_ns, WATCH_MS);
        return (int64_t)(now_ns - before_ns);
    }
}

void esi_active_watch(int64_t time_ms)
{
    if (!esi_platform_is_sim())
        active_watch_from(esi_clock_now_ns(), time_ms);
}

uint64_t esi_pause_end_ns(void)
{
    if (esi_platform_is_sim())
        return 0;
    active_settle();
    return resumed_ns;
}

bool esi_pause_ended_within(int64_t time_ms)
{
    const uint64_t end_ns = esi_pause_end_ns();
    return end_ns && (int64_t)((esi_clock_now_ns() - end_ns) / ESI_NS_PER_MS) < time_ms;
}

bool esi_pause_is_recent(void)
{
    if (esi_platform_is_sim())
        return false;
    const uint64_t now_ns = active_settle();
    return now_ns < recent_until_ns;
}

uint64_t esi_active_promise(uint64_t wake_ns)
{
    pthread_mutex_lock(&lock);
    const uint64_t now_ns = esi_clock_now_ns();
    active_note_pause(now_ns);
    if (now_ns < watched_until_ns && wake_ns > now_ns + TICK_NS)
        wake_ns = now_ns + TICK_NS;
    if (wake_ns > now_ns + TICK_NS)
        overdue_ns = ESI_NO_DEADLINE;
    else
        overdue_ns = (wake_ns > now_ns ? wake_ns : now_ns) + LATE_NS;
    pthread_mutex_unlock(&lock);
    return wake_ns;
}

void esi_active_rouse(void)
{
    /* Needs no lock: without a due time no thread notes a pause, and the next promise replaces this one. */
    uint64_t none_ns = ESI_NO_DEADLINE;
    atomic_compare_exchange_strong(&overdue_ns, &none_ns, esi_clock_now_ns() + LATE_NS);
}

void esi_active_suspend(void)
{
    pthread_mutex_lock(&lock);
    overdue_ns = ESI_NO_DEADLINE;
    watched_until_ns = resumed_ns = recent_until_ns = 0;
    pthread_mutex_unlock(&lock);
}
