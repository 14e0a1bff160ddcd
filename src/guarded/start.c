/* guarded/start.c - see start.h. */
#include "guarded/start.h"

#include <stdatomic.h>
#define ES_NO_MARK /* this file must not mark its module */
#include <engset/mark.h>
#include "guarded/access.h"
#include "guarded/calls.h"
#include "guarded/descriptors.h"
#include "guarded/violation.h"
#include "guarded/heap.h"
#include "guarded/allocator.h"
#include "guarded/quarantine.h"
#include "guarded/stacks.h"

static _Atomic(bool) has_module;

static bool start_has_guarded_code(void)
{
    return has_module;
}

static void start_set_kind(void *block, enum esi_block_kind kind)
{
    esi_heap_set_kind(block, kind);
    if (kind == ESI_KIND_GIVEN)
        esi_descriptors_may_pass();
}

/* A module that is not linked with this library may run its constructors first. */
__attribute__((constructor)) static void guarded_start(void)
{
    static bool is_started;
    if (is_started)
        return;
    is_started = true;
    const struct esi_shadow shadow = {
        .is_on = true,
        .checks_start = (uintptr_t)esi_checks_start,
        .checks_end = (uintptr_t)esi_checks_end,
        .has_guarded_code = start_has_guarded_code,
        .check = esi_access_check_all,
        .describe = esi_violation_of_block,
        .clear = esi_shadow_clear,
        .release = esi_shadow_release,
        .alloc = esi_malloc_for_runtime,
        .set_kind = start_set_kind,
        .alloc_unchecked = esi_libc_malloc,
        .free_unchecked = esi_libc_free,
        .waiting_imports = esi_waiting_imports,
    };
    esi_shadow_map();
    esi_malloc_start();
    esi_quarantine_start();
    esi_stacks_start();
    const struct esi_guarded_runtime *runtime = esi_guarded_attach(&shadow, ES_VERSION_NUMBER);
    if (!runtime)
        esi_guarded_refuse("libengset-guarded and libengset are of different versions: install both of one");
    esi_runtime = *runtime;
}

void esi_guarded_add_module(const void *address)
{
    guarded_start();
    has_module = true;
    esi_runtime.redirect(address, (const struct esi_import *const[]){esi_call_imports, esi_print_imports,
                                                                     esi_scan_imports, NULL});
}
