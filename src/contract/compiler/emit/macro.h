/* contract/compiler/emit/macro.h - writes multi-line C macros. */
#ifndef CONTRACT_COMPILER_EMIT_MACRO_H
#define CONTRACT_COMPILER_EMIT_MACRO_H

#include <stdbool.h>
#include <stdio.h>

/* A macro, line by line, with the backslashes below each other. */
struct esi_macro {
    FILE *to;
    int column;
};

void esi_macro_put(struct esi_macro *macro, const char *format, ...) __attribute__((format(printf, 2, 3)));
void esi_macro_end_line(struct esi_macro *macro);

#define ESI_MACRO_LINE(macro, ...) (esi_macro_put(macro, __VA_ARGS__), esi_macro_end_line(macro))

/* Adds the label of a handler to the arguments of ESI_RECV(). It is named with _and_next if there is a next
 * state, which the handler must take. */
void esi_macro_put_label(struct esi_macro *macro, const char *name, bool has_next);

/* The variable with the next state, of the type `next`; NULL: there is none. */
void esi_macro_put_variable(struct esi_macro *macro, const char *name, const char *next);

/* Goes to a handler in the case `number`. */
void esi_macro_put_case(struct esi_macro *macro, const char *number, const char *name, const char *next);

/* The same without the label of the case. */
void esi_macro_put_jump(struct esi_macro *macro, const char *name, const char *next);

#endif
