/* platform/park.h - lets a thread sleep until there is something to do.
 *
 * There is one permit: a wake leaves it, and a wait takes it, after it has slept if there is none. Several
 * wakes leave one permit. The work itself is stored elsewhere; after the wait the thread sees what the waker
 * wrote before the wake. */
#ifndef PLATFORM_PARK_H
#define PLATFORM_PARK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct esi_park {
    _Atomic uint32_t state; /* a futex word: park.c has its values */
};

/* Initialises `park` without a permit. Nothing to undo. */
void esi_park_init(struct esi_park *park);

/* Takes the permit; sleeps until there is one or the clock is at `deadline_ns` (ESI_NO_DEADLINE: for ever; a
 * time in the past: does not sleep). True: it took the permit. False: the deadline is over. A permit is never
 * lost. In the simulated world it does not sleep. One thread at a time. */
bool esi_park_wait(struct esi_park *park, uint64_t deadline_ns);

/* Leaves a permit and wakes the sleeping thread. No system call if none sleeps. `park` must stay mapped until
 * the call returns, but may already have another use. Any thread, signal handlers too. */
void esi_park_wake(struct esi_park *park);

/* Asks the kernel for `slots`, a power of two, in the hash table of this OS process's futexes (Linux 6.17). Each
 * wake-up searches the threads that sleep in one slot. Never shrinks the table. Any thread. */
void esi_park_grow_table(int slots);

#endif
