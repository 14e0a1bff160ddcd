/* contract/runtime/range.h - the parts of a field whose type is a struct es_contract_type. */
#ifndef CONTRACT_RUNTIME_RANGE_H
#define CONTRACT_RUNTIME_RANGE_H

#include <engset/contract.h>

/* The value of the enumeration at `at`, or how many parts the struct or array there has. */
uint32_t esi_range_number(const struct es_contract_field *field, const void *at);

/* A field of a struct, or an element of an array. Its offset counts from the start of `field`. */
struct es_contract_field esi_range_part(const struct es_contract_field *field, uint32_t index);

#endif
