/* contract/compiler/hash.h - computes the hash by which two programs compare their contracts. */
#ifndef CONTRACT_COMPILER_HASH_H
#define CONTRACT_COMPILER_HASH_H

#include "contract/compiler/model.h"

/* Returns a hash of all that the other side of a conversation can notice: messages, their types, and their
 * order. Names of arguments, timeouts and comments can change. */
uint64_t esi_hash_contract(const struct esi_contract *contract);

uint64_t esi_hash_enum(const struct esi_enum *enumeration);

#endif
