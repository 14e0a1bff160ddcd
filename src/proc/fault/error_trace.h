/* proc/fault/error_trace.h - stores, for the report, where a process was when the runtime found an error in
 * it.
 *
 * The addresses are stored while the process's stack is intact, and read when its end is reported. A process
 * that faulted has struct esi_fault instead. */
#ifndef PROC_FAULT_ERROR_TRACE_H
#define PROC_FAULT_ERROR_TRACE_H

#include "proc/fault/fault.h"

struct esi_error_trace {
    int count;
    /* return addresses, innermost first: those in the runtime, then the user's */
    uintptr_t frames[ESI_FAULT_FRAMES];
};

/* Stores where `self` is, if this runs on its own stack. Only the first call has an effect. Without memory
 * nothing is stored. On behalf of `self`. */
void esi_error_trace_note(struct esi_process *self);

/* Writes the user's part of what `p` stored: its innermost place, as an address within the call, and then
 * return addresses. Returns how many; 0: nothing was stored, or no address is in user code. Reads files for
 * names; in the runtime. */
int esi_error_trace_of_user(const struct esi_process *p, uintptr_t frames[ESI_FAULT_FRAMES]);

/* Returns the index of the innermost frame in user code; trace->count: there is none. Reads files for
 * names. */
int esi_error_trace_first_of_user(const struct esi_error_trace *trace);

/* Frees the addresses. On behalf of `p`. */
void esi_error_trace_free(struct esi_process *p);

/* Is `pc` in the runtime's function that calls every process's function? If the last action of a process's
 * function is a tail call (a jump), its own frame no longer exists. */
bool esi_place_is_below_all(uintptr_t pc);

/* Returns the address to show to the reader: `pc`, or the function that the process was spawned with if
 * esi_place_is_below_all(pc). */
uintptr_t esi_place_for_people(uintptr_t pc, void (*function)(void));

#endif
