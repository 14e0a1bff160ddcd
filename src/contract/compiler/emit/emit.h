/* contract/compiler/emit/emit.h - writes the C files and the picture of a file of contracts, and modules of
 * Erlang and Elixir. */
#ifndef CONTRACT_COMPILER_EMIT_EMIT_H
#define CONTRACT_COMPILER_EMIT_EMIT_H

#include "contract/compiler/model.h"

/* `stem` is the name of the file without its folder and without ".contract". */
void esi_emit_header(FILE *to, const struct esi_file *file, const char *stem);
void esi_emit_source(FILE *to, const struct esi_file *file, const char *stem);

/* The parts of these two files for interfaces. */
void esi_emit_interface_header(FILE *to, const struct esi_contract *interface);
void esi_emit_interfaces_source(FILE *to, const struct esi_file *file);

void esi_emit_dot(FILE *to, const struct esi_file *file);

/* Each writes one module. Elixir has modules for interfaces only. */
void esi_emit_erlang(FILE *to, const struct esi_contract *contract, const char *stem);
void esi_emit_elixir(FILE *to, const struct esi_contract *interface, const char *stem);

/* The part of the header with the enums, structs and bounded arrays. */
void esi_emit_types(FILE *to, const struct esi_file *file);

/* The kind and the type of a struct es_contract_field, for a value that has a range or is a part of one. */
void esi_emit_field_type(FILE *to, const char *name, const struct esi_type *type);

#endif
