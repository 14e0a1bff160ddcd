/* backtrace/short_name.h - shortens the demangled name of a C++ function to what identifies it for a reader. */
#ifndef BACKTRACE_SHORT_NAME_H
#define BACKTRACE_SHORT_NAME_H

#include <stddef.h>

/* Writes `full` to `name[size]` without its return type, parameters, qualifiers and ABI tags. If that is too long,
 * template arguments become <...>; then it is truncated. A clone's suffix looks as in C: "add.cold". Pure. */
void esi_short_name(const char *full, char *name, size_t size);

#endif
