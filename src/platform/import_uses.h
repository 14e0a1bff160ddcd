/* platform/import_uses.h - reads from a module's machine code what it does with a slot of ESI_SLOT_ADDRESS.
 *
 * With -fno-plt, and where GNU ld merges the two slots of a function, calls go through the slot that also
 * gives the function's address. No table of the module says so. The search does not decode the code in order,
 * and takes a call through a register for the use of an address. Either error leaves the slot with a function
 * that works. */
#ifndef PLATFORM_IMPORT_USES_H
#define PLATFORM_IMPORT_USES_H

#include "platform/imports.h"

enum esi_import_use { ESI_USE_CALL = 1, ESI_USE_ADDRESS = 2 };

/* Begins with `dso` and zeros. All questions together read the code at most once. */
struct esi_import_uses {
    const struct esi_dso *dso;
    uintptr_t low, high; /* of the slots */
    uint8_t *found;      /* the uses of each word in that range */
    int segment;         /* where the search goes on */
    size_t offset;
};

/* Does the code use `slot` in that way? True also if there is no memory for the search. */
bool esi_import_has_use(struct esi_import_uses *uses, const struct esi_import_slot *slot,
                        enum esi_import_use use);

void esi_import_uses_fini(struct esi_import_uses *uses);

#endif
