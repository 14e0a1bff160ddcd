/* contract/compiler/check.h - the rules that a contract must keep, so that both sides always agree on its state. */
#ifndef CONTRACT_COMPILER_CHECK_H
#define CONTRACT_COMPILER_CHECK_H

#include "contract/compiler/model.h"

/* Reports what breaks a rule of `contract`, whose names are known:
 *
 *   a message leads from a state to one state only
 *   in a state one side sends, or each pair that can cross has a race rule
 *   no side can send without end while the other one does not answer, except in a stream
 *   each state can be reached, and can reach an end unless it is marked `forever`
 *   a time-out, which one side alone sees, changes no state
 *   a peer that drops an optional message understands what follows
 *
 * Sets the bounds of the contract, and marks the states in which only a moved endpoint begins. */
void esi_check_contract(struct esi_contract *contract, struct esi_memory *memory, struct esi_report *report);

#endif
