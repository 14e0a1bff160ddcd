/* guarded/deepbind.c - overwrites a new module's imports of libc's allocator.
 *
 * With RTLD_DEEPBIND the loader binds a module to libc's free(), while libc's strdup() calls our malloc(). The module
 * must be corrected before its constructors run. Each module that gcc or clang links calls __gmon_start__() just then,
 * if some module defines that hook of gprof. */
#include "guarded/deepbind.h"

#include <gnu/libc-version.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include "guarded/runtime.h"

#define ROW(name)                   \
    {                               \
#name, (esi_function *)name \
    }
static const struct {
    const char *name;
    esi_function *ours;
} functions[] = {
    ROW(malloc),
    ROW(calloc),
    ROW(realloc),
    ROW(reallocarray),
    ROW(free),
    ROW(memalign),
    ROW(aligned_alloc),
    ROW(valloc),
    ROW(pvalloc),
    ROW(posix_memalign),
    ROW(malloc_usable_size),
};

static struct esi_dso libc;

void esi_deepbind_start(void)
{
    esi_dso_at(gnu_get_libc_version(), &libc);
}

static bool module_has_other_allocator(const struct esi_dso *dso, void *unused)
{
    (void)unused;
    return dso->base != libc.base && !esi_dso_holds(dso, &libc) && esi_imports_is_defined(dso, "malloc");
}

/* A slot that is not bound yet leads to libc or to us, unless a third module has an allocator. */
static void slot_rebind(const struct esi_dso *dso, const struct esi_import_slot *slot, esi_function *ours)
{
    esi_function *now = *slot->address;
    const bool is_unbound = slot->kind == ESI_SLOT_CALLS && esi_dso_holds(dso, (const void *)now);
    if (is_unbound ? !esi_dso_find(module_has_other_allocator, NULL, NULL)
                   : esi_dso_holds(&libc, (const void *)now))
        esi_import_store(dso, slot, now, ours);
}

ESI_EXPORTED void esi_deepbind_on_init(void) __asm__("__gmon_start__");
void esi_deepbind_on_init(void)
{
    struct esi_dso dso;
    if (!libc.segments || !esi_dso_at(__builtin_return_address(0), &dso) || dso.is_executable)
        return;
    struct esi_import_slot slot;
    struct esi_imports imports;
    esi_imports_begin(&dso, &imports);
    while (esi_imports_next(&imports, &slot)) {
        for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
            if (strcmp(slot.name, functions[i].name) == 0)
                slot_rebind(&dso, &slot, functions[i].ours);
        }
    }
}
