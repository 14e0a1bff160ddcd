/* contract/compiler/parser.h - reads the text of a file of contracts. */
#ifndef CONTRACT_COMPILER_PARSER_H
#define CONTRACT_COMPILER_PARSER_H

#include "contract/compiler/model.h"

/* Fills in `file` from the text in `file->source`, as far as it is right, and reports what is not. */
void esi_parse_contracts(struct esi_file *file, struct esi_memory *memory, struct esi_report *report);

#endif
