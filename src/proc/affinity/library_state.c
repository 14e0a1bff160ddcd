/* proc/affinity/library_state.c - classifies a library by its imports, its relocations and its dependencies. */
#include "proc/affinity/library_state.h"

#include <stdlib.h>
#include <string.h>
#include "platform/imports.h"
#include "proc/affinity/callers.h"
#include "proc/affinity/notes.h"

#define NAME(function) #function,
static const char *const state_functions[] = {ESI_THREAD_STATE_FUNCTIONS(NAME) NULL};

/* The state of the C++ runtime is its exceptions, which move with their process. */
static const char *const cxx_runtimes[] = {"libstdc++.", "libgcc_s.", NULL};
static const char *const system_libraries[] = {"libc.",  "libm.",    "libdl.",    "libpthread.",
                                               "librt.", "ld-linux", "libengset", NULL};

/* The runtime tells a sanitizer of each switch of stacks. */
static const char *const sanitizers[] = {"libasan.", "libubsan.", "libtsan.", "libclang_rt.", NULL};

static bool name_has_prefix(const char *name, const char *const *prefixes)
{
    for (; *prefixes; prefixes++) {
        if (strncmp(name, *prefixes, strlen(*prefixes)) == 0)
            return true;
    }
    return false;
}

static bool library_imports_state(const struct esi_dso *dso)
{
    struct esi_import_slot slot;
    struct esi_imports imports;
    esi_imports_begin(dso, &imports);
    while (esi_imports_next(&imports, &slot)) {
        for (const char *const *name = state_functions; *name; name++) {
            if (strcmp(slot.name, *name) == 0)
                return true;
        }
    }
    return false;
}

/* Such a dependency may keep thread state on the library's behalf. */
static bool library_needs_others(const struct esi_dso *dso)
{
    for (size_t i = 0; esi_import_library(dso, i); i++) {
        const char *name = esi_import_library(dso, i);
        if (name_has_prefix(name, sanitizers))
            continue;
        if (!name_has_prefix(name, system_libraries) && !name_has_prefix(name, cxx_runtimes))
            return true;
    }
    return false;
}

/* An allocator has a cache for each thread, and calls no code that waits. */
static bool library_has_static_tls(const struct esi_module *module, const struct esi_dso *dso)
{
    if (esi_module_holds(module, (uintptr_t)malloc))
        return false;
    if (esi_imports_have_static_tls(dso))
        return true;
    const bool is_executable = strcmp(module->path, ESI_MODULE_EXECUTABLE) == 0;
    for (int i = 0; is_executable && i < dso->segment_count; i++) {
        if (dso->segments[i].p_type == PT_TLS) /* local-exec needs no relocation */
            return true;
    }
    return false;
}

unsigned esi_library_classify(const struct esi_module *module, bool *has_static_tls)
{
    const struct esi_dso dso = {
        .base = module->base, .segments = module->phdrs, .segment_count = module->phdr_count};
    *has_static_tls = false;
    if (name_has_prefix(module->name, cxx_runtimes))
        return ESI_CALLER_NAMED;
    unsigned kinds = ESI_CALLER_UNCONTAINED;
    *has_static_tls = library_has_static_tls(module, &dso);
    if (*has_static_tls)
        kinds |= ESI_CALLER_STATIC_TLS;
    if (library_imports_state(&dso))
        kinds |= ESI_CALLER_THREAD_STATE;
    if (module->cooperates) /* the program has promised that it keeps no state across a wait */
        return kinds | ESI_CALLER_NAMED;
    if (kinds & (ESI_CALLER_THREAD_STATE | ESI_CALLER_STATIC_TLS))
        kinds |= ESI_CALLER_OWN_STATE;
    if (library_needs_others(&dso))
        kinds |= ESI_CALLER_THREAD_STATE | ESI_CALLER_STATIC_TLS;
    return kinds | ESI_CALLER_UNNAMED;
}
