/* platform/imports.h - redirects the calls that a loaded module makes of functions in other modules.
 *
 * A module calls such a function through an address that the dynamic loader stores for it, mostly in its global
 * offset table. Another address in that place reaches all files of the module, and the calls that the compiler
 * adds or renames. No other module is affected. A program that is linked with -static has no such addresses. */
#ifndef PLATFORM_IMPORTS_H
#define PLATFORM_IMPORTS_H

#include <stdbool.h>

struct link_map;

/* Stands for a function of any type. */
typedef void esi_function(void);

/* One row of a table that ends with a NULL name. */
struct esi_import {
    const char *name;
    esi_function *replacement; /* NULL: the import stays, and `*original` shows that there is one */
    /* Gets the function that the module has called so far, before the first call of `replacement`. It never
     * changes afterwards. May be NULL. */
    esi_function **original;
    /* For a variadic function of libc: `*original` gets the function of this name, which takes a va_list. The
     * row is left out if another library replaces `name`. */
    const char *va_list_name;
    esi_function *instead_of; /* the replacement of another table, whose place this one takes; or NULL */
};

/* Makes `module` call the replacements in place of the functions that it imports. Pointers to such a function
 * that the module takes, or has in initialised data, lead to the replacement too. An import stays as it is if
 * the module binds it to another definition than the program does (RTLD_DEEPBIND). A second call changes
 * nothing. False: the kernel has refused to make the addresses writable, and some calls are not redirected.
 *
 * Takes the loader's lock. Any thread, also in a constructor; a process must not be killed meanwhile. */
bool esi_imports_redirect(const struct link_map *module, const struct esi_import *table);

/* The same for each loaded module, as far as the kernel allows. An import that is not bound yet is redirected
 * even in a module with RTLD_DEEPBIND. Call from: a constructor, during which no module is unloaded. */
void esi_imports_redirect_everywhere(const struct esi_import *table);

/* The same for one module. Unlike esi_imports_redirect() it does not open the module, which would run its
 * constructors before their turn. It also takes an import that is not bound yet and that a preloaded library
 * defines. The module must stay loaded meanwhile. */
bool esi_imports_redirect_unopened(const struct link_map *module, const struct esi_import *table);

/* Returns the function that the program's calls of `name` lead to unless they are redirected, or NULL. Takes the
 * loader's lock. */
esi_function *esi_import_definition(const char *name);

#endif
