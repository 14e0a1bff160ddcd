/* contract/compiler/check_interface.h - checks the rules for the calls and casts of an interface. */
#ifndef CONTRACT_COMPILER_CHECK_INTERFACE_H
#define CONTRACT_COMPILER_CHECK_INTERFACE_H

#include "contract/compiler/model.h"

/* Reports arguments and results that cannot be sent. All names are known. */
void esi_check_interface(const struct esi_contract *interface, struct esi_diagnostics *report);

/* Returns the object that a request moves, or NULL. */
const struct esi_object *esi_object_of(const struct esi_message *request);

/* Is the request `number` the first one that moves its object? */
bool esi_is_first_with(const struct esi_contract *interface, unsigned number);

#endif
