/* contract/compiler/emit/beam_text.h - parts of Erlang and Elixir that the writers for both share. */
#ifndef CONTRACT_COMPILER_EMIT_BEAM_TEXT_H
#define CONTRACT_COMPILER_EMIT_BEAM_TEXT_H

#include "contract/compiler/emit/c_text.h"

/* Prints a value's type, as Erlang writes it. Elixir writes the same with `::` and %{}, so only tuples of structs are
 * just tuple() there. */
void esi_beam_put_type(FILE *to, const struct esi_type *type, bool is_elixir);

/* Prints an atom of Erlang, in quotes where it needs them. */
void esi_beam_put_atom(FILE *to, const char *name);

/* Prints the name of a function of Elixir. */
void esi_beam_put_function(FILE *to, const char *name);

/* The variable of argument number `i`: its name with a large first letter for Erlang, and a small one for Elixir.
 * If another argument would have the same, or the language has the word, the number is added. */
struct esi_c_name esi_beam_variable(const struct esi_field *fields, unsigned count, unsigned i,
                                    bool is_elixir);

/* Is a value of this type a binary? */
bool esi_beam_is_binary(const struct esi_type *type);

#endif
