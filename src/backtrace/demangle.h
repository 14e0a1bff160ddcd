/* backtrace/demangle.h - turns the symbol of a C++ function or type into the name that its author wrote.
 *
 * The program's own C++ runtime does the work; a program in C has none. */
#ifndef BACKTRACE_DEMANGLE_H
#define BACKTRACE_DEMANGLE_H

#include <stddef.h>

/* __cxa_demangle() of the Itanium C++ ABI. */
typedef char *esi_demangler(const char *symbol, char *buffer, size_t *size, int *status);

/* Sets the function, whose module must never be unloaded. Any thread. */
void esi_demangler_set(esi_demangler *demangler);

/* Writes the name for `symbol` to `name[size]`, cut short if necessary. Without a demangler or memory, or if
 * the demangler refuses the symbol, it writes the symbol. Any thread that cannot be interrupted by a kill
 * (base/uninterrupted.h). */
void esi_demangle_type(const char *symbol, char *name, size_t size);

/* The same for a function, whose name is shortened (short_name.h). */
void esi_demangle_function(const char *symbol, char *name, size_t size);

#endif
