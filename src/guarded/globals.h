/* guarded/globals.h - the red zones behind the global and static variables of guarded modules. */
#ifndef GUARDED_GLOBALS_H
#define GUARDED_GLOBALS_H

#include "guarded/shadow.h"

/* As the compilers describe a variable. */
struct esi_global {
    uintptr_t start;
    size_t size, size_with_red_zone;
    const char *name, *file;
    uintptr_t unused[3];
};

/* A constructor adds an array of them, and a destructor removes it. */
void esi_globals_add(const struct esi_global *globals, size_t count);
void esi_globals_remove(const struct esi_global *globals, size_t count);

struct esi_variable {
    uintptr_t start;
    size_t size;
    char name[64];
};

/* Finds the variable that holds `address`, or whose red zone does. False: there is none. Any thread. */
bool esi_globals_find(uintptr_t address, struct esi_variable *out);

#endif
