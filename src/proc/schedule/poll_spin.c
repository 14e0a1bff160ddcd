/* poll_spin.c - decides whether a scheduler reads the poller for a moment before it sleeps. */
#include "proc/schedule/poll_spin.h"

/* A try has succeeded after PROVEN_ROUNDS. It ends after SPIN_ROUNDS_MOST, since the traffic may change. */
enum { LATE_WAITS_MOST = 3, PROVEN_ROUNDS = 6, SPIN_ROUNDS_MOST = 32, PAUSE_ROUNDS_MOST = 63 };

static void poll_spin_end_try(struct esi_poll_spin *spin)
{
    if (spin->rounds >= PROVEN_ROUNDS)
        spin->pause_rounds = 0;
    else if (spin->pause_rounds < PAUSE_ROUNDS_MOST)
        spin->pause_rounds = 2 * spin->pause_rounds + 1;
    spin->is_on = false;
    spin->rounds = 0;
}

static void poll_spin_judge_round(struct esi_poll_spin *spin, uint64_t round_ns)
{
    if (spin->is_on) {
        if (round_ns > spin->round_with_sleep_ns / 10 * 9 || ++spin->rounds == SPIN_ROUNDS_MOST)
            poll_spin_end_try(spin);
    } else if (++spin->rounds > spin->pause_rounds) {
        spin->round_with_sleep_ns = round_ns;
        spin->is_on = true;
        spin->rounds = 0;
    }
}

void esi_poll_spin_note(struct esi_poll_spin *spin, int event_count, uint64_t since_ns, uint64_t now_ns)
{
    spin->events += event_count;
    spin->late_waits += !event_count || now_ns - since_ns >= ESI_POLL_SPIN_NS;
    if (spin->late_waits > LATE_WAITS_MOST) {
        if (spin->is_on)
            poll_spin_end_try(spin);
    } else if (spin->events >= ESI_POLL_ROUND_EVENTS) {
        /* The last wait may have brought more events than the round needs. */
        poll_spin_judge_round(spin, (now_ns - spin->round_since_ns) * ESI_POLL_ROUND_EVENTS /
                                        (uint64_t)spin->events);
    } else {
        return;
    }
    spin->events = spin->late_waits = 0;
    spin->round_since_ns = now_ns;
}
