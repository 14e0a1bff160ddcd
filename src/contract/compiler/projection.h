/* contract/compiler/projection.h - projects a contract onto its two sides, and sizes their queues. */
#ifndef CONTRACT_COMPILER_PROJECTION_H
#define CONTRACT_COMPILER_PROJECTION_H

#include "contract/compiler/model.h"

/* Computes contract->sides and the capacities of the queues. Reports a race after which the two sides could
 * not agree. The contract keeps the rules of check.h. */
void esi_make_sides(struct esi_contract *contract, struct esi_arena *arena, struct esi_diagnostics *report);

/* Can the two sides agree after each race? Reports nothing. The names of the contract are known. */
bool esi_races_are_possible(const struct esi_contract *contract);

#endif
