/* proc/libc/layers.h - puts the layers of this folder into the registry, and keeps the loaded modules in the scopes
 * that no constructor of theirs asks for. */
#ifndef PROC_LIBC_LAYERS_H
#define PROC_LIBC_LAYERS_H

#include <stdbool.h>

/* Does nothing the second time. If the runtime is linked into the program, the constructors of a marked library
 * run before its own, so they call this too. */
void esi_layers_register(void);

/* Gives each module ESI_SCOPE_ALL, and the libraries that es_cooperate() has named ESI_SCOPE_COOPERATING. Else
 * as esi_libc_redirect_all(). */
bool esi_layers_apply(void);

/* Does that if a module was loaded or unloaded since the last time, and gives the new modules their kinds. The locks of a
 * module that has a kind are counted, so call it before module_kind.h builds a table. Each dlsym() and
 * dlclose() calls it. */
void esi_layers_update(void);

#endif
