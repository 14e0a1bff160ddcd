/* raw_access.c - looks for es_connection_fd() among the imports of the loaded modules, and in a static link. */
#include "listener/raw_access.h"

#include <engset/listener.h>
#include <string.h>
#include "platform/imports.h"
#include "proc/schedule/schedule.h"

/* NULL in a static link that does not use it: descriptor.c defines nothing else. */
#pragma weak es_connection_fd

static bool module_has_raw_access(const struct esi_dso *module, void *unused)
{
    struct esi_imports imports;
    (void)unused;
    const bool is_runtime = esi_dso_holds(module, (const void *)(uintptr_t)module_has_raw_access);
    if (is_runtime)
        return module->is_executable && es_connection_fd != NULL;
    esi_imports_begin(module, &imports);
    for (struct esi_import_slot slot; esi_imports_next(&imports, &slot);) {
        if (strcmp(slot.name, "es_connection_fd") == 0)
            return true;
    }
    return false;
}

bool esi_raw_access_is_possible(void)
{
    static _Atomic(uint64_t) cache; /* twice the number of loads and unloads, plus the result for those */
    esi_enter();                    /* no kill while it has the loader's lock */
    const struct esi_dso executable = esi_dso_executable();
    const uint64_t change_count = executable.load_count + executable.unload_count;
    uint64_t known = cache;
    if (known / 2 != change_count) {
        known = 2 * change_count + esi_dso_find(module_has_raw_access, NULL, NULL);
        cache = known;
    }
    esi_leave();
    return known % 2;
}
