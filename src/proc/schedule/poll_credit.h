/* proc/schedule/poll_credit.h - decides whether a scheduler reads the poller for a moment before it sleeps.
 *
 * Two OS processes that exchange requests and replies run on different cores if they can. Each message then
 * wakes a core, and they are slower than on one core. So a scheduler stays awake for ESI_POLL_PROMPT_NS if
 * nearly all of its last waits have ended that soon. Events of independent clients come so regularly only
 * when the scheduler is busy anyway. */
#ifndef PROC_SCHEDULE_POLL_CREDIT_H
#define PROC_SCHEDULE_POLL_CREDIT_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_POLL_PROMPT_NS = 80000 };

/* A prompt event earns one credit, and any other end of a wait costs ESI_POLL_CREDIT_LEAST. */
enum { ESI_POLL_CREDIT_LEAST = 32, ESI_POLL_CREDIT_MOST = 128 };

static inline bool esi_poll_credit_allows_spin(int credit)
{
    return credit >= ESI_POLL_CREDIT_LEAST;
}

/* Returns the credit after a wait in the poller that took `waited_ns` and brought `event_count` events. */
static inline int esi_poll_credit_after(int credit, int event_count, uint64_t waited_ns)
{
    if (event_count && waited_ns < ESI_POLL_PROMPT_NS)
        return credit < ESI_POLL_CREDIT_MOST ? credit + 1 : credit;
    return credit > ESI_POLL_CREDIT_LEAST ? credit - ESI_POLL_CREDIT_LEAST : 0;
}

#endif
