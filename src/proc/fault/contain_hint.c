/* proc/fault/contain_hint.c - chooses the hint about the library in the last message, and writes it. */
#include "proc/fault/contain_hint.h"

#include <string.h>
#include "backtrace/module.h"
#include "platform/imports.h"
#include "proc/affinity/callers.h"
#include "proc/fault/audited.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/registry.h"

static struct esi_libc_set aborts;

void esi_contain_hint_start(void)
{
    if (aborts.count)
        return;
    /* In glibc 2.41, __assert_fail() ends with a tail call, whose callee aborts in its cold part. */
    esi_libc_set_add(&aborts, (const char *const[]){"__assert_fail", NULL}, true);
    esi_libc_set_add_branches(&aborts);
    esi_libc_set_add(&aborts, (const char *const[]){"abort", NULL}, false);
}

bool esi_contain_hint_is_abort(const struct esi_libc_call *call)
{
    return esi_libc_set_holds(&aborts, call->places[call->count - 1]);
}

const char *esi_library_find_shared_state(const struct esi_dso *dso)
{
    static const char functions[] =
        "pthread_mutex_lock pthread_mutex_trylock pthread_rwlock_rdlock pthread_rwlock_wrlock "
        "pthread_spin_lock "
        "mtx_lock sem_wait pthread_key_create __pthread_key_create tss_create uselocale __uselocale";
    struct esi_import_slot slot;
    struct esi_imports imports;
    esi_imports_begin(dso, &imports);
    while (esi_imports_next(&imports, &slot)) {
        if (esi_libc_list_has(functions, slot.name))
            return slot.name;
    }
    return NULL;
}

/* Thread state includes that of the libraries which it needs. */
static bool module_shows_state(const struct esi_module *module)
{
    const struct esi_dso dso = {
        .base = module->base, .segments = module->phdrs, .segment_count = module->phdr_count};
    return (module->callers & (ESI_CALLER_THREAD_STATE | ESI_CALLER_STATIC_TLS)) ||
           esi_library_find_shared_state(&dso);
}

/* The loader and the C++ runtime are known to hold locks. */
static bool module_may_be_named(const struct esi_module *module)
{
    if (module->kind != ESI_MODULE_FOREIGN || module->is_loader)
        return false;
    if (strcmp(module->path, ESI_MODULE_EXECUTABLE) == 0)
        return false;
    return strncmp(module->name, "libstdc++.", strlen("libstdc++.")) != 0 &&
           strncmp(module->name, "libgcc_s.", strlen("libgcc_s.")) != 0;
}

void esi_contain_hint_append(struct esi_text *text, uintptr_t pc)
{
    const struct esi_module *module = esi_module_of(pc);
    if (!module || !module_may_be_named(module))
        return;
    if (esi_module_is_audited(module)) {
        esi_text_str(
            text, "; hint: that library is audited, but only a NULL pointer outside its locks is contained: "
                  "see docs/crashes/containment.md");
        return;
    }
    if (module_shows_state(module)) {
        esi_text_str(
            text, "; hint: that library has locks or shared state, so only an isolated child can contain it");
        return;
    }
    esi_text_str(text, "; hint: call es_contain(\"");
    esi_text_printable(text, module->name, strcspn(module->name, "@")); /* a version's is SONAME@VERSION */
    esi_text_str(text, "\") if that library has no lock and no shared state, and only the process exits");
}
