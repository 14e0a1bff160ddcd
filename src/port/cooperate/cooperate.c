/* cooperate.c - es_cooperate() and ES_COOPERATE: put a module into the scope that gets the replacements of this
 * folder. */
#include <gnu/libc-version.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>
#include <engset/blocking.h>
#include "backtrace/module.h"
#include "base/log.h"
#include "base/uninterrupted.h"
#include "port/cooperate/wait.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/layers.h"
#include "proc/libc/redirect.h"
#include "proc/schedule/schedule.h"

static const struct esi_import fork_rows[] = {ESI_COOPERATE_ROW(vfork, fork), {.name = NULL}};

/* A child of vfork(2) shares the memory of its parent, and would take itself for the process. */
static const struct esi_layer fork_layer = {
    .purpose = "calls fork()",
    .scope = ESI_SCOPE_COOPERATING,
    .rows = fork_rows,
};

/* As esi_layers_register(). */
__attribute__((constructor(101))) static void cooperate_register(void)
{
    static bool is_done;
    if (is_done)
        return;
    is_done = true;
    esi_libc_register(&fork_layer);
    esi_libc_register(&esi_transfer_layer);
    esi_libc_register(&esi_connection_layer);
    esi_libc_register(&esi_poll_layer);
    esi_libc_register(&esi_sleep_layer);
    esi_libc_register(&esi_resolver_layer);
}

/* ---- a library that the program names ---- */

/* Returns why the library cannot be named; NULL: it can. */
static const char *library_refusal(const struct esi_dso *dso)
{
    if (esi_library_has_name(dso->name, "libssl") || esi_library_has_name(dso->name, "libcrypto"))
        return "OpenSSL keeps its errors for each thread. Name the library that calls it, or use "
               "engset/tls.h";
    if (esi_dso_holds(dso, gnu_get_libc_version()) || dso->base == getauxval(AT_BASE))
        return "libc waits without calling its own functions. Use ES_BLOCKING";
    if (esi_dso_holds(dso, &fork_layer))
        return "it contains Engset, which already waits without a thread";
    return NULL;
}

struct search {
    const char *name;
    bool is_found;
    const char *refusal;
};

/* A version of a release may have brought a second library of that name. */
static bool library_is_refused(const struct esi_dso *dso, void *context)
{
    struct search *search = context;
    if (!esi_library_has_name(dso->name, search->name))
        return false;
    search->is_found = true;
    search->refusal = library_refusal(dso);
    return search->refusal != NULL;
}

static es_err cooperate_name(const char *name, const char **cause)
{
    struct search search = {.name = name};
    if (esi_dso_find(library_is_refused, &search, NULL)) {
        *cause = search.refusal;
        return ES_EINVAL;
    }
    *cause =
        "no such shared library is loaded. Give the name of its file, without a path, as ldd(1) prints it";
    if (!search.is_found || !esi_libc_calls_find())
        return ES_ENOTFOUND;
    const es_err error = esi_module_kinds_add_cooperating(name);
    *cause = error == ES_ELIMIT ? "32 libraries are already named" : "no memory";
    if (error != ES_OK)
        return error;
    *cause = "mprotect(2) was denied, so its calls cannot be redirected";
    return esi_layers_apply() ? ES_OK : ES_EOS;
}

es_err es_cooperate(const char *library)
{
    const char *cause = "the name must have 1 to 47 bytes";
    es_err error = ES_EINVAL;
    if (library && library[0] && strlen(library) < ESI_MODULE_NAME_BYTES) {
        const uint32_t before = esi_uninterrupted_begin();
        error = cooperate_name(library, &cause);
        esi_uninterrupted_end(before);
    }
    if (error == ES_OK)
        return ES_OK;
    struct esi_process *self = esi_enter();
    esi_fail(self, error, "cooperate: %.60s: %s", library ? library : "NULL", cause);
    if (self)
        esi_leave();
    return error;
}

/* ---- a module that asks for itself ---- */

/* Returns why the module cannot cooperate; NULL: it does now. */
static const char *module_cooperate(const void *address)
{
    struct esi_dso dso;
    if (!esi_dso_at(address, &dso) || !esi_libc_calls_find())
        return "the program is linked with -static. Link it with the shared libc";
    if (esi_dso_holds(&dso, (const void *)esi_libc.read))
        return "the module defines read() itself, as a statically linked sanitizer does";
    cooperate_register();
    return esi_libc_redirect(&dso, ESI_SCOPE_BIT(ESI_SCOPE_COOPERATING)) ? NULL : "mprotect(2) was denied";
}

void esi_module_cooperate(const void *address)
{
    const uint32_t before = esi_uninterrupted_begin();
    const char *cause = module_cooperate(address);
    if (cause)
        esi_log(ESI_LOG_ERROR, "ES_COOPERATE has no effect, and each blocking call takes a thread: %s",
                cause);
    esi_uninterrupted_end(before);
}
