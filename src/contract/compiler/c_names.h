/* contract/compiler/c_names.h - the names that a contract has in C. */
#ifndef CONTRACT_COMPILER_C_NAMES_H
#define CONTRACT_COMPILER_C_NAMES_H

#include "contract/compiler/model.h"

/* Reports two things of the file, or of its imports, that would have the same name in C. */
void esi_check_c_names(const struct esi_file *file, struct esi_memory *memory, struct esi_report *report);

#endif
