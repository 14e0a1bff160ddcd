/* contract/compiler/sides.h - each state as the client and as the server see it, and the room for messages. */
#ifndef CONTRACT_COMPILER_SIDES_H
#define CONTRACT_COMPILER_SIDES_H

#include "contract/compiler/model.h"

/* Makes contract->sides and contract->room. Reports a race after which the two sides could not agree. The
 * contract keeps the rules of check.h. */
void esi_make_sides(struct esi_contract *contract, struct esi_memory *memory, struct esi_report *report);

/* Can the two sides agree after each race? Reports nothing. The names of the contract are known. */
bool esi_races_are_possible(const struct esi_contract *contract);

#endif
