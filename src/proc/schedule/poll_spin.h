/* proc/schedule/poll_spin.h - decides whether a scheduler reads the poller for a moment before it sleeps.
 *
 * Two OS processes that exchange requests and replies run on different cores if they can. Each message then
 * wakes a core, and they are slower than on one core. A scheduler that stays awake saves that time. If the
 * events come at a pace of their own, it only uses up a core.
 *
 * So the scheduler compares. It measures *rounds* of ESI_POLL_ROUND_EVENTS events, in which nearly all waits
 * end within ESI_POLL_SPIN_NS. After a round with sleep it tries spinning, and goes on while each round is at
 * least a tenth shorter than that one. The pause before the next try doubles after a try that has failed. */
#ifndef PROC_SCHEDULE_POLL_SPIN_H
#define PROC_SCHEDULE_POLL_SPIN_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_POLL_SPIN_NS = 80000, ESI_POLL_ROUND_EVENTS = 64 };

/* All zeros is the initial state. */
struct esi_poll_spin {
    bool is_on;
    int events, late_waits; /* of this round */
    int rounds;             /* since is_on has changed */
    int pause_rounds;       /* rounds with sleep before the one that the next try is compared with */
    uint64_t round_since_ns;
    uint64_t round_with_sleep_ns; /* how long the last round before a try took */
};

/* Notes a wait from `since_ns` to `now_ns` that has brought `event_count` events, and updates is_on. Call
 * from: the holder of the scheduler. */
void esi_poll_spin_note(struct esi_poll_spin *spin, int event_count, uint64_t since_ns, uint64_t now_ns);

#endif
