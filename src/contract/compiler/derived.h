/* contract/compiler/derived.h - finds where an endpoint of a contract can stand for one of its base. */
#ifndef CONTRACT_COMPILER_DERIVED_H
#define CONTRACT_COMPILER_DERIVED_H

#include "contract/compiler/model.h"

/* Sets `fits_base` of the states of the file, and `derived` of its types. Call it after esi_make_sides(). */
void esi_find_derived(struct esi_file *file, struct esi_arena *arena);

#endif
