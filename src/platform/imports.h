/* platform/imports.h - lists and overwrites the addresses through which a module reaches other modules.
 *
 * The dynamic loader stores such an address in a slot, mostly in the module's global offset table. Another
 * address there reaches all files of the module, and the calls that the compiler adds or renames. No other
 * module is affected. A program that is linked with -static has no slots. proc/libc/registry.h decides what
 * goes where. */
#ifndef PLATFORM_IMPORTS_H
#define PLATFORM_IMPORTS_H

#include "platform/dso.h"

/* Stands for a function of any type. */
typedef void esi_function(void);

enum esi_slot_kind {
    ESI_SLOT_CALLS,   /* only for calls; the loader may bind it at the first one */
    ESI_SLOT_ADDRESS, /* for code that takes the function's address; calls may use it too */
    ESI_SLOT_DATA,    /* a pointer in initialised data */
};

struct esi_import_slot {
    const char *name;
    esi_function **address;
    enum esi_slot_kind kind;
    size_t symbol_index;
};

/* Goes over the slots of the symbols that a module does not define. */
struct esi_imports {
    const struct esi_dso *dso;
    const ElfW(Sym) * symbols;
    const char *names;
    const ElfW(Rela) * of_data, *of_calls;
    size_t data_count, call_count, index;
};
void esi_imports_begin(const struct esi_dso *dso, struct esi_imports *out);
bool esi_imports_next(struct esi_imports *imports, struct esi_import_slot *out);

/* Returns the version of the symbol that the module asks for; NULL: none. */
const char *esi_import_version(const struct esi_dso *dso, const struct esi_import_slot *slot);

/* Does the module reach thread-local variables by the initial-exec or the TLSDESC model? Those of libc do not count. */
bool esi_imports_have_static_tls(const struct esi_dso *dso);

/* Does the module define and export `name`? One without a GNU hash table counts as defining nothing. */
bool esi_imports_is_defined(const struct esi_dso *dso, const char *name);

/* Returns the name of the module's dependency number `index`; NULL: it has no more. */
const char *esi_import_library(const struct esi_dso *dso, size_t index);

/* Stores `function` in a slot that has held `before`. A pointer in data that the program has changed since
 * then stays. False: the kernel has refused to make the slot writable. Any thread; a process must not be
 * killed meanwhile. */
bool esi_import_store(const struct esi_dso *dso, const struct esi_import_slot *slot, esi_function *before,
                      esi_function *function);

/* The next three take the loader's lock, and return NULL if there is no such function. */

/* Returns the function that the program's calls of `name` lead to unless they are redirected. */
esi_function *esi_import_definition(const char *name);

/* Returns the address that all modules use for it. That is a stub in an executable that is not
 * position-independent and takes the address. */
esi_function *esi_import_canonical(const char *name);

/* Looks `name` up in a loaded module and in what that module needs. Runs its constructors if they have not
 * begun. */
esi_function *esi_import_definition_below(const char *path, const char *name);

#endif
