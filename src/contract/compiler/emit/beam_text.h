/* contract/compiler/emit/beam_text.h - prints the types and names of Erlang and Elixir. */
#ifndef CONTRACT_COMPILER_EMIT_BEAM_TEXT_H
#define CONTRACT_COMPILER_EMIT_BEAM_TEXT_H

#include "contract/compiler/emit/c_text.h"

/* Prints the typespec of a value. Erlang and Elixir differ only in the atom that tags a struct. */
void esi_beam_put_type(FILE *to, const struct esi_type *type, bool is_elixir);

/* Prints an atom of Erlang, in quotes where it needs them. */
void esi_beam_put_atom(FILE *to, const char *name);

/* Prints the name of a function of Elixir. */
void esi_beam_put_function(FILE *to, const char *name);

/* The variable of argument number `i`: its name with an uppercase first letter for Erlang, and a lowercase
 * one for Elixir. If another argument would have the same, or the language reserves the word, the number is
 * added. */
struct esi_c_name esi_beam_variable(const struct esi_field *fields, unsigned count, unsigned i,
                                    bool is_elixir);

/* Is a value of this type a binary? */
bool esi_beam_is_binary(const struct esi_type *type);

#endif
