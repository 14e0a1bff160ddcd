/* proc/libc/registry.h - knows each function of libc that Engset replaces, its replacements, their order, and the
 * modules that get them. replacements.md has the rules, and a table
 * that is generated from this registry.
 *
 * A layer is a list of replacements with one purpose and one scope. A module's slot gets the replacement of the
 * highest scope that the module is in. That one passes the call on to the replacement of a scope that its own
 * implies, or else to libc. So the result does not depend on the order in which a module enters its scopes.
 *
 * I1  A function has at most one replacement in each scope.
 * I2  A replacement passes the call on to each lower one, or its layer lists the function in `hides`. */
#ifndef PROC_LIBC_REGISTRY_H
#define PROC_LIBC_REGISTRY_H

#include <stdatomic.h>
#include "platform/imports.h"

/* From the replacement that is nearest to libc, to the one that is nearest to the caller. */
enum esi_scope {
    ESI_SCOPE_DEFINED,     /* libengset-guarded defines the function, so the loader binds all modules to it */
    ESI_SCOPE_ALL,         /* each module but the sanitizers. All higher scopes imply it */
    ESI_SCOPE_MARKED,      /* it includes engset.h, or es_contain() names it */
    ESI_SCOPE_CONTAINED,   /* es_contain() names it, or it is marked and has no allocator or sanitizer */
    ESI_SCOPE_COOPERATING, /* it has ES_COOPERATE, or es_cooperate() names it */
    ESI_SCOPE_VERSION,     /* a version of a release. Implies ESI_SCOPE_MARKED */
    ESI_SCOPE_GUARDED,     /* compiled with the flags of engset-guarded */
    ESI_SCOPE_GUARDED_COOPERATING, /* both. Implies ESI_SCOPE_COOPERATING */
    ESI_SCOPE_HEADER,              /* engset.h renames the function, so the call needs no slot of that name */
};
#define ESI_SCOPE_BIT(scope) (1u << (scope))

/* One row of a table that ends with a NULL name. */
struct esi_import {
    const char *name;
    esi_function *replacement; /* NULL: the slot stays, and `*original` shows that there is one */
    /* Gets the function to which `replacement` passes the call on, before its first call. It never changes
     * afterwards. May be NULL. */
    esi_function **original;
    /* For a variadic function of libc: `*original` gets the function of this name, which takes a va_list. The
     * row is left out if another library replaces `name`. */
    const char *va_list_name;
};

/* A list of names is one text, with spaces between them, or NULL. */
struct esi_layer {
    const char *purpose;
    enum esi_scope scope;
    const struct esi_import *rows;
    /* It only finds bugs. So it leaves a pointer to the function alone, which other modules may compare,
     * unless calls go through the same slot. */
    bool only_checks;
    const char *compared; /* of these it leaves even such a slot alone */
    /* I2. In ESI_SCOPE_DEFINED: the definition does the work of the next higher replacement, too. */
    const char *hides;
};

struct esi_libc_entry {
    const struct esi_layer *layer;
    const struct esi_import *row;
    struct esi_libc_entry *lower; /* of the same function */
    /* For redirect.c: what the loader has for the name. */
    _Atomic(esi_function *) definition, canonical;
};

/* Adds a layer, and asserts the invariants. Call from: the constructors of Engset's libraries. The registry does
 * not change after those, and any thread may read it. */
void esi_libc_register(const struct esi_layer *layer);

/* Returns the entry of the highest scope for `name`, or NULL. */
struct esi_libc_entry *esi_libc_find(const char *name);

/* Returns the entry to which `entry` passes a call on; NULL: it calls the function's definition. */
struct esi_libc_entry *esi_libc_next(const struct esi_libc_entry *entry);

/* Does it go into slots? Not if libengset-guarded defines the function and does this work there. */
bool esi_libc_is_active(const struct esi_libc_entry *entry);

/* Returns the entry with that number, or NULL. The entries of a layer follow one another. */
struct esi_libc_entry *esi_libc_entry_at(size_t index);

bool esi_libc_list_has(const char *list, const char *name);

#endif
