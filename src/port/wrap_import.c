/* wrap_import.c - lets another library of Engset observe the calls of a library that it uses.
 *
 * proc/libc/redirect.c leaves a slot alone that has a function which it does not know. So a wrapper stays,
 * and it calls a replacement that the slot has had before. */
#include <string.h>
#include <engset/stream.h>
#include "base/uninterrupted.h"
#include "platform/imports.h"

/* A slot must not lead to code that is gone. */
static bool function_is_lasting(esi_function *function)
{
    struct esi_dso dso;
    if (!esi_dso_at((const void *)function, &dso))
        return false;
    return dso.is_executable || (esi_dso_dynamic(&dso, DT_FLAGS_1) & DF_1_NODELETE);
}

/* Threads that do this at the same time store the same values. relaxed: esi_import_store() publishes
 * `*original`. */
static bool slot_wrap(const struct esi_dso *dso, const struct esi_import_slot *slot, esi_function *wrapper,
                      esi_function **original)
{
    esi_function *now = __atomic_load_n(slot->address, __ATOMIC_RELAXED);
    if (now == wrapper)
        return true;
    if (!now || esi_dso_holds(dso, (const void *)now)) /* the loader would overwrite it at the first call */
        return false;
    esi_function *known = NULL;
    const bool is_first =
        __atomic_compare_exchange_n(original, &known, now, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
    if (!is_first && known != now) /* `now` may call the wrapper */
        return false;
    return esi_import_store(dso, slot, now, wrapper);
}

static bool library_wrap(const struct esi_dso *dso, const char *name, esi_function *wrapper,
                         esi_function **original)
{
    struct esi_imports imports;
    struct esi_import_slot slot;
    bool is_found = false;
    esi_imports_begin(dso, &imports);
    while (esi_imports_next(&imports, &slot)) {
        if (strcmp(slot.name, name) != 0)
            continue;
        if (!slot_wrap(dso, &slot, wrapper, original))
            return false;
        is_found = true;
    }
    return is_found;
}

bool esi_wrap_import(const void *address, const char *name, void (*wrapper)(void), void (**original)(void))
{
    struct esi_dso dso;
    const uint32_t before = esi_uninterrupted_begin();
    const bool is_library = esi_dso_at(address, &dso) && !dso.is_executable;
    const bool is_wrapped =
        is_library && function_is_lasting(wrapper) && library_wrap(&dso, name, wrapper, original);
    esi_uninterrupted_end(before);
    return is_wrapped;
}
