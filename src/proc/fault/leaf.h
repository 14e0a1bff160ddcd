/* proc/fault/leaf.h - the leaf functions: libc's functions for memory, strings and numbers in text, which
 * hold no lock and keep no state.
 *
 * If a process's code calls one of them and it faults, the fault is the process's own (rule 5 in
 * fault_rules.h). leaf.c lists the functions. Their addresses are found when the first node starts,
 * because the loader chooses the variants for the machine. */
#ifndef PROC_FAULT_LEAF_H
#define PROC_FAULT_LEAF_H

#include <stdbool.h>
#include <stdint.h>
#include "proc/fault/libc_code.h"

/* Finds the leaf functions. Call it after esi_module_kinds_start(), while no process runs. */
void esi_leaves_start(void);

/* Is `pc` in a leaf function? Async-signal-safe. */
bool esi_leaf_holds(uintptr_t pc);

/* Is `call` one of a leaf function? Async-signal-safe. */
bool esi_leaf_is(const struct esi_libc_call *call);

#endif
