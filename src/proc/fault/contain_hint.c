/* proc/fault/contain_hint.c - decides whether the last message names es_contain(), and writes that hint. */
#include "proc/fault/contain_hint.h"

#include <string.h>
#include "backtrace/module.h"
#include "proc/fault/module_kind.h"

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
    esi_text_str(text, "; hint: call es_contain(\"");
    esi_text_printable(text, module->name, strcspn(module->name, "@")); /* a version's is SONAME@VERSION */
    esi_text_str(text, "\") if that library has no lock and no shared state, and only the process ends");
}
