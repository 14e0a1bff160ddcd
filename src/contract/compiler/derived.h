/* contract/derived.h - where an endpoint of a contract can stand for one of its base. */
#ifndef CONTRACT_DERIVED_H
#define CONTRACT_DERIVED_H

#include "contract/model.h"

/* Sets `fits_base` of the states of the file, and `derived` of its types. The sides of its contracts are
 * made. */
void esi_find_derived(struct esi_file *file, struct esi_memory *memory);

#endif
