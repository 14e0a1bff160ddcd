/* contract/compiler/c_names.h - finds collisions between the generated names of C and Erlang. */
#ifndef CONTRACT_COMPILER_C_NAMES_H
#define CONTRACT_COMPILER_C_NAMES_H

#include "contract/compiler/model.h"

/* Reports two declarations of the file, or of its imports, that would have the same name in C. */
void esi_check_c_names(const struct esi_file *file, struct esi_arena *arena, struct esi_diagnostics *report);

#endif
