/* proc/libc/redirect.h - writes the replacements of registry.h into the slots of modules.
 *
 * `scopes` is a set of ESI_SCOPE_BIT(). A module never leaves a scope, and a second call changes nothing. A slot
 * stays as it is if the loader has bound it to another definition than the program's (RTLD_DEEPBIND). The
 * functions return false if the kernel has refused to make a slot writable.
 *
 * They take the loader's lock. Any thread may call them, also in a constructor. */
#ifndef PROC_LIBC_REDIRECT_H
#define PROC_LIBC_REDIRECT_H

#include "proc/libc/registry.h"

/* For one module, which stays loaded meanwhile, and whose constructors have begun. */
bool esi_libc_redirect(const struct esi_dso *dso, unsigned scopes);

/* For each loaded module. `scopes_of` runs as an esi_dso_test, and returns a part of `scopes`. */
bool esi_libc_redirect_all(unsigned scopes, unsigned (*scopes_of)(const struct esi_dso *dso));

#endif
