/* proc/fault/panic.h - the node ends: writes the dump, and checks the end of a process. */
#ifndef PROC_FAULT_PANIC_H
#define PROC_FAULT_PANIC_H

#include "platform/fiber.h"
#include "proc/fault/dump.h"
#include "backtrace/unwind.h"
#include "proc/process/process.h"

enum { ESI_DYING_MS = 200 }; /* time for the logger to write earlier messages */

/* Writes the dump, or leaves that to the thread that is writing one, and waits for the log. The caller ends
 * the OS process by abort(). Async-signal-safe. */
void esi_panic_write(const struct esi_dump_cause *cause);

/* Call it when `self` ends by itself, on its own stack and in the runtime. It ends the node instead if the
 * dynamic loader waits for the function that ends (loader.h). Needed only when esi_modules_change(). */
void esi_fault_check_end(const struct esi_process *self);

/* The same for a process that is ended while it waits, or on another stack (es_on_big_stack()). */
void esi_panic_on_abandon(const struct esi_fiber *fiber);

/* The stack on which the code of a process runs; {0, 0}: none. */
static inline struct esi_stack_span esi_span_on(const struct esi_fiber *fiber)
{
    struct esi_stack_span span = {0, 0};
    if (fiber->stack)
        span = (struct esi_stack_span){(uintptr_t)fiber->stack->low, (uintptr_t)fiber->stack->high};
    return span;
}

static inline __attribute__((always_inline)) struct esi_stack_span esi_span_of(const struct esi_process *p)
{
    return p ? esi_span_on(&p->fiber) : (struct esi_stack_span){0, 0};
}

#endif
