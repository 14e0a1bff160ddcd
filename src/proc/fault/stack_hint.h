/* proc/fault/stack_hint.h - says how a process whose stack has overflowed gets a larger one.
 *
 * The field that sets the size depends on the process's parent. A parent declares that field once, so that a
 * spawn pays nothing for it. */
#ifndef PROC_FAULT_STACK_HINT_H
#define PROC_FAULT_STACK_HINT_H

#include "base/text.h"
#include "proc/process/process.h"

/* What sets the size of a stack. */
enum esi_stack_setting {
    ESI_STACK_BY_SPAWN,
    ESI_STACK_BY_CHILD_SPEC,
    ESI_STACK_BY_POOL_SPEC,
    ESI_STACK_BY_LISTENER_SPEC,
    ESI_STACK_BY_NODE,
    ESI_STACK_BY_CALL, /* es_on_big_stack() */
};

/* Declares what sets the stacks of the caller's linked children. A supervisor need not call it. Process only,
 * outside the runtime; always with the same setting. */
void esi_stack_hint_declare(enum esi_stack_setting setting);

/* Returns the size of the stack that `p` runs on. On behalf of `p`. Async-signal-safe. */
size_t esi_stack_bytes_of(const struct esi_process *p);

/* Appends the hint for `p`. On behalf of `p`. Async-signal-safe. */
void esi_stack_hint_append(struct esi_text *text, struct esi_process *p);

#endif
