/* contract/compiler/parser.h - parses a file of contracts. */
#ifndef CONTRACT_COMPILER_PARSER_H
#define CONTRACT_COMPILER_PARSER_H

#include "contract/compiler/model.h"

/* Fills in `file` from the text in `file->source`, and reports the syntax errors. */
void esi_parse_contracts(struct esi_file *file, struct esi_arena *arena, struct esi_diagnostics *report);

#endif
