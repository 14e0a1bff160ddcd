/* proc/affinity/callers.h - classifies the callers of a process's code. It is the only code that unwinds a stack to
 * find out whether a library is among them.
 *
 * Libraries are the modules without Engset's mark. In a program with a static libc no code can be told from a
 * library's, and no caller is found. */
#ifndef PROC_AFFINITY_CALLERS_H
#define PROC_AFFINITY_CALLERS_H

#include "backtrace/unwind.h"
#include "proc/process/process.h"

enum esi_caller {
    ESI_CALLER_NAMED = 1,   /* a library that es_cooperate() has named, or the C++ runtime */
    ESI_CALLER_UNNAMED = 2, /* another library, generated code, or a coroutine's */
    /* Code whose locks are not counted: libc, unless it is known to hold none, and a module that is not
     * redirected yet. */
    ESI_CALLER_LOCKING = 4,
    ESI_CALLER_THREAD_STATE = 8, /* it may use thread state, through calls that notes.h sees */
    ESI_CALLER_STATIC_TLS = 16,  /* it may use initial-exec or TLSDESC variables, which need no such call */
    ESI_CALLER_UNCONTAINED = 32, /* neither es_contain() names it, nor is it the C++ runtime */
    ESI_CALLER_OWN_STATE = 64, /* it is unnamed, and has thread state itself, not only through a dependency */

    ESI_CALLER_LIBRARY = ESI_CALLER_NAMED | ESI_CALLER_UNNAMED,
};

struct esi_callers {
    unsigned kinds; /* a set of enum esi_caller */
    /* An address in the function by which the innermost uncontained library was entered, or 0. That function may hold
     * a lock until its callback returns. libc counts, except for qsort() and the others that hold none. */
    uintptr_t library;
};

/* Call it after esi_module_kinds_start(), while no process runs. */
void esi_callers_start(void);

/* Classifies `frame` and its callers. Frames of libc at `frame` itself do not count, nor does one that a signal has
 * interrupted. Async-signal-safe. */
struct esi_callers esi_callers_at(const struct esi_frame *frame, struct esi_stack_span stack);

/* Returns the kinds on all stacks of the calling process. */
unsigned esi_callers_find(const struct esi_process *self);

/* Does unwinding lead from `frame` to the entry of the stack, past no frame of libc? Only then is all memory below `frame`
 * surely unused: a coroutine may run on a local array, with live frames below it. */
bool esi_callers_reach_entry(const struct esi_frame *frame, struct esi_stack_span stack);

/* The same for the calling process. */
bool esi_callers_are_known(const struct esi_process *self);

/* Is the stack of `p` surely unused below the point at which `p` has left it? That stack is not
 * hibernated. */
bool esi_callers_end_at_sp(const struct esi_process *p);

/* Clears the red zones of the frames that the calling process abandons. Only in a guarded build. */
void esi_callers_abandon(const struct esi_process *self);

/* Classifies the callers on a stack that was left by a switch, and is not hibernated. */
struct esi_callers esi_callers_of_fiber(const struct esi_fiber *fiber);

#endif
