/* contract/compiler/check.h - checks the rules by which both sides always agree on the state. */
#ifndef CONTRACT_COMPILER_CHECK_H
#define CONTRACT_COMPILER_CHECK_H

#include "contract/compiler/model.h"

/* Reports what breaks a rule of `contract`, whose names are resolved:
 *
 *   a message leads from a state to one state only
 *   in a state one side sends, or each pair that can cross has a race rule
 *   no side can send without end while the other one does not answer, except in a stream
 *   each state can be reached, and can reach an end unless it is marked `forever`
 *   a timeout, which one side alone sees, changes no state
 *   a peer that drops an optional message understands what follows
 *
 * Sets the bounds of the contract, and marks the states in which only a moved endpoint begins. */
void esi_check_contract(struct esi_contract *contract, struct esi_arena *arena,
                        struct esi_diagnostics *report);

#endif
