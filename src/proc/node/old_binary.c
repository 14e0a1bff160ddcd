/* proc/node/old_binary.c - finds the release of a module by the functions esi_needs_X_Y() that its marks import. */
#include "proc/node/old_binary.h"

#include <stdatomic.h>
#include <string.h>
#include "backtrace/module.h"
#include "platform/imports.h"
#include "proc/fault/module_kind.h"

/* relaxed: it is written when a module is loaded, before that module's code can run in a process. */
static _Atomic(bool) has_old_code;

bool esi_module_is_of_0_4(const struct esi_module *module)
{
    static const char prefix[] = "esi_needs_";
    const struct esi_dso dso = {
        .base = module->base, .segments = module->phdrs, .segment_count = module->phdr_count};
    bool has_old_mark = false;
    struct esi_import_slot slot;
    struct esi_imports imports;
    esi_imports_begin(&dso, &imports);
    while (esi_imports_next(&imports, &slot)) {
        if (strncmp(slot.name, prefix, strlen(prefix)) != 0)
            continue;
        if (strcmp(slot.name, "esi_needs_0_4") != 0)
            return false;
        has_old_mark = true;
    }
    return has_old_mark;
}

void esi_set_has_code_of_0_4(bool has_any)
{
    atomic_store_explicit(&has_old_code, has_any, memory_order_relaxed);
}

bool esi_has_code_of_0_4(void)
{
    return atomic_load_explicit(&has_old_code, memory_order_relaxed);
}

bool esi_code_is_of_0_4(uintptr_t address)
{
    if (!esi_has_code_of_0_4())
        return false;
    const struct esi_module *module = esi_module_of(address);
    return !module || module->kind != ESI_MODULE_MARKED || module->is_of_0_4;
}
