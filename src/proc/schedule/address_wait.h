/* proc/schedule/address_wait.h - processes that wait for an address, as threads do in futex(2). */
#ifndef PROC_SCHEDULE_ADDRESS_WAIT_H
#define PROC_SCHEDULE_ADDRESS_WAIT_H

#include "proc/process/process.h"

struct esi_address_wait;

/* Registers the calling process. A wake-up after this call is not lost. NULL: no memory. Call this function and the
 * next two from the process itself, outside the runtime. */
struct esi_address_wait *esi_address_wait_begin(const void *address);

/* Sleeps until a wake-up or `until_ns`, and frees `wait`. True: there was a wake-up. If the process is killed
 * meanwhile, its wake-up goes to the next waiter. */
bool esi_address_wait_sleep(struct esi_address_wait *wait, uint64_t until_ns);

/* Frees `wait` without sleeping. Its wake-up, if there was one, goes to the next waiter. */
void esi_address_wait_cancel(struct esi_address_wait *wait);

/* Waits until `is_ready(argument)`, which it asks after each wake-up, and at least once per second. False: no memory.
 * The process itself, in the runtime. */
bool esi_address_wait_until(const void *address, bool (*is_ready)(void *), void *argument);

/* Wakes the process that has waited longest, or all. Any thread; a signal handler unless it `may_lock`. False: the
 * caller must wake the watchdog, which does the rest. */
bool esi_address_wake(const void *address, bool wakes_all, bool may_lock);

/* Call from: the watchdog. */
void esi_address_wake_pending(void);

#endif
