/* proc/schedule/address_wait.h - processes that wait for an address, as threads do in futex(2). */
#ifndef PROC_SCHEDULE_ADDRESS_WAIT_H
#define PROC_SCHEDULE_ADDRESS_WAIT_H

#include "proc/process/process.h"

struct esi_address_wait;

/* A wait has three steps, all by the process itself, outside the runtime. A wake-up after
 * the first step is not lost. The second returns whether there was one before `until_ns`. NULL: no memory. */
struct esi_address_wait *esi_address_wait_begin(const void *address);
bool esi_address_wait_sleep(struct esi_address_wait *wait, uint64_t until_ns);
void esi_address_wait_end(struct esi_address_wait *wait);

/* Wakes the process that has waited longest, or all. Any thread; a signal handler unless it `may_lock`. False: the
 * caller must wake the watchdog, which does the rest. */
bool esi_address_wake(const void *address, bool wakes_all, bool may_lock);

/* Call from: the watchdog. */
void esi_address_wake_pending(void);

#endif
