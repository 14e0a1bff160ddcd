/* proc/schedule/hibernate.h - a process that waits long gives its stack's pages back and gets them again at
 * the same address.
 *
 * The worker thread calls the first two functions while no thread runs on the stack. */
#ifndef PROC_SCHEDULE_HIBERNATE_H
#define PROC_SCHEDULE_HIBERNATE_H

#include "base/text.h"
#include "proc/process/process.h"

/* `p` has left its stack. Copies the used part of the stack into a block and gives all its pages back. An
 * access to that part then faults. Does nothing when branches use the stack, the process is pinned, or a
 * coroutine may have frames below the stack pointer. The used part stays if its copy would be too large, if
 * there is no memory, or if the kernel refuses to protect it. */
void esi_hibernate_stack(struct esi_process *p);

/* Restores the stack, if it was hibernated. Call it before any use of p->fiber or of the stack, also
 * before the process is ended. */
void esi_hibernate_restore(struct esi_process *p);

/* A hibernation of `stack` waits until the next call, with NULL. Call from: the watchdog, which holds the thread
 * that runs on the stack, and reads the stack after it has let that thread go on. */
void esi_hibernate_hold_off(const struct esi_stack *stack);

/* That wait, for other code that makes a stack fault. */
void esi_hibernate_await_watchdog(const struct esi_stack *stack);

/* Returns the id of the hibernated process in whose stack `address` lies, or 0. May go over all processes.
 * Async-signal-safe. Any thread. */
uint64_t esi_hibernate_owner_of(uintptr_t address);

/* Appends the cause of a fault in the stack of that process, and the way out. Async-signal-safe. */
void esi_hibernate_hint_append(struct esi_text *text, uint64_t owner);

#endif
