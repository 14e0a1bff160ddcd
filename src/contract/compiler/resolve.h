/* contract/compiler/resolve.h - resolves the names in a file of contracts. */
#ifndef CONTRACT_COMPILER_RESOLVE_H
#define CONTRACT_COMPILER_RESOLVE_H

#include "contract/compiler/model.h"

/* Adds to each contract what it inherits, fills in all numbers and pointers, and
 * reports names that are unknown, duplicate, unused or not possible in C. The imports are complete. */
void esi_resolve_names(struct esi_file *file, struct esi_arena *arena, struct esi_diagnostics *report);

#endif
