/* contract/runtime/compatible.h - compares two tables of a contract, as two versions of a module have
 * them. */
#ifndef CONTRACT_RUNTIME_COMPATIBLE_H
#define CONTRACT_RUNTIME_COMPATIBLE_H

#include <engset/contract.h>

/* May a side go on with `b` in any state that it has reached with `a`? */
bool esi_contract_is_same(const struct es_contract *a, const struct es_contract *b);

/* Is `base` the contract `derived`, or one that it extends? Its states and messages have the same numbers. */
bool esi_contract_extends(const struct es_contract *derived, const struct es_contract *base);

/* Has the name of an argument, or of a field of one, another position in `b`? The hashes leave these names
 * out. The first `level_count` levels are compared, whose hashes must be equal. */
bool esi_contract_moves_a_name(const struct es_contract *a, const struct es_contract *b,
                               unsigned level_count);

#endif
