/* contract/compiler/resolve.h - finds what the words of a file of contracts name. */
#ifndef CONTRACT_COMPILER_RESOLVE_H
#define CONTRACT_COMPILER_RESOLVE_H

#include "contract/compiler/model.h"

/* Adds to each contract what it has from the one that it extends, fills in all numbers and pointers, and
 * reports names that are unknown, double, unused or not possible in C. The imports are complete. */
void esi_find_names(struct esi_file *file, struct esi_memory *memory, struct esi_report *report);

#endif
