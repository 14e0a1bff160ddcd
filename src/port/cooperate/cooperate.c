/* cooperate.c - es_cooperate() and ES_COOPERATE: finds the modules, and redirects their calls to the other files of
 * this folder. The locks of all loaded modules are counted from then on. */
#include <dlfcn.h>
#include <gnu/libc-version.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>
#include <engset/blocking.h>
#include "backtrace/module.h"
#include "base/log.h"
#include "base/shadow.h"
#include "base/uninterrupted.h"
#include "port/cooperate/wait.h"
#include "proc/fault/mark.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/locks.h"
#include "proc/schedule/schedule.h"

/* A child of vfork(2) shares the memory of its parent, and would take itself for the process. */
static const struct esi_import fork_imports[] = {ESI_COOPERATE_ROW(vfork, fork), {.name = NULL}};

static const struct esi_import *const tables[] = {
    esi_lock_imports, fork_imports,      esi_connection_imports, esi_lookup_call_imports,
    esi_poll_imports, esi_sleep_imports, esi_transfer_imports};
enum { TABLE_COUNT = sizeof tables / sizeof(const struct esi_import *) };

/* ---- guarded modules ---- */

static esi_function *replacement_of(const char *name)
{
    for (size_t i = 0; i < TABLE_COUNT; i++) {
        for (const struct esi_import *row = tables[i]; row->name; row++) {
            if (strcmp(row->name, name) == 0)
                return row->replacement;
        }
    }
    return NULL;
}

/* The checks of a guarded build come first, and then call our replacements. All threads store the same ones. */
static bool module_keep_checks(const struct link_map *map)
{
    if (!esi_shadow_is_on())
        return true;
    for (const struct esi_import *row = esi_shadow.waiting_imports; row->name; row++) {
        if (!*row->original)
            *row->original = replacement_of(row->name);
    }
    return esi_imports_redirect_unopened(map, esi_shadow.waiting_imports);
}

/* ---- the loaded modules, in the order of their addresses ---- */

struct loaded {
    uintptr_t address; /* of its program headers */
    uintptr_t base;
    char path[PATH_MAX];
    uintptr_t after; /* the address of the one before */
};

static int loaded_compare(struct dl_phdr_info *info, size_t size, void *argument)
{
    struct loaded *next = argument;
    const uintptr_t address = (uintptr_t)info->dlpi_phdr;
    (void)size;
    if (address > next->after && (!next->address || address < next->address)) {
        next->address = address;
        next->base = info->dlpi_addr;
        snprintf(next->path, sizeof next->path, "%s", info->dlpi_name);
    }
    return 0;
}

/* Begin with zeros. The caller may use the loader between two steps, which a callback of dl_iterate_phdr() may not. */
static bool loaded_next(struct loaded *module)
{
    module->after = module->address;
    module->address = 0;
    dl_iterate_phdr(loaded_compare, module);
    return module->address != 0;
}

static const char *loaded_file(const struct loaded *module)
{
    const char *slash = strrchr(module->path, '/');
    return slash ? slash + 1 : module->path;
}

static bool loaded_holds(const struct loaded *module, const void *address)
{
    struct link_map *map = NULL;
    Dl_info info;
    return dladdr1(address, &info, (void **)&map, RTLD_DL_LINKMAP) && map->l_addr == module->base;
}

/* The runtime calls these modules, or is one of them. */
static bool loaded_is_below_us(const struct loaded *module)
{
    return loaded_holds(module, tables) || esi_library_is_sanitizer(loaded_file(module));
}

/* By the first `table_count` of the tables. False: the kernel has refused. */
static bool loaded_redirect(const struct loaded *module, size_t table_count)
{
    /* The handle keeps the module loaded. */
    void *handle = dlopen(module->path[0] ? module->path : NULL, RTLD_LAZY | RTLD_NOLOAD);
    struct link_map *map;
    bool is_complete = true;
    if (!handle)
        return true;
    if (dlinfo(handle, RTLD_DI_LINKMAP, &map) == 0) {
        for (size_t i = 0; i < table_count && is_complete; i++)
            is_complete = esi_imports_redirect_unopened(map, tables[i]);
        /* After the tables, so that only a guarded library gets the checks. */
        if (is_complete && table_count == TABLE_COUNT)
            is_complete = module_keep_checks(map);
    }
    dlclose(handle);
    return is_complete;
}

/* In a constructor no module is unloaded, and dlopen() would run those of later modules too early. */
static bool loaded_count_locks(const struct loaded *module, bool is_in_constructor)
{
    struct link_map *map = NULL;
    Dl_info info;
    if (!is_in_constructor)
        return loaded_redirect(module, 1);
    if (!dladdr1((const void *)module->address, &info, (void **)&map, RTLD_DL_LINKMAP))
        return true;
    return esi_imports_redirect_unopened(map, esi_lock_imports);
}

/* ---- all modules ---- */

static bool cooperate_redirect(bool is_in_constructor)
{
    bool is_complete = true;
    for (struct loaded module = {0}; loaded_next(&module);) {
        if (esi_module_has_mark(module.base) || !loaded_is_below_us(&module))
            is_complete &= loaded_count_locks(&module, is_in_constructor);
    }
    for (struct loaded module = {0}; is_complete && loaded_next(&module);) {
        if (esi_library_cooperates(loaded_file(&module)))
            is_complete = loaded_redirect(&module, TABLE_COUNT);
    }
    return is_complete;
}

/* A new version may bring its own copy of a named library. */
static void cooperate_module_marked(void)
{
    const uint32_t before = esi_uninterrupted_begin();
    if (!cooperate_redirect(true))
        esi_log(ESI_LOG_WARNING,
                "mprotect(2) was refused for a new module: es_cooperate() does not hold for it");
    esi_uninterrupted_end(before);
}

/* Returns why the library cannot be named; NULL: it can. */
static const char *loaded_refusal(const struct loaded *module)
{
    const char *file = loaded_file(module);
    if (esi_library_has_name(file, "libssl") || esi_library_has_name(file, "libcrypto"))
        return "OpenSSL keeps its errors for each thread. Name the library that calls it, or use "
               "engset/tls.h";
    if (loaded_holds(module, gnu_get_libc_version()) || module->base == getauxval(AT_BASE))
        return "libc waits without calling its own functions. Use ES_BLOCKING";
    return loaded_holds(module, tables) ? "it contains Engset, which waits without a thread already" : NULL;
}

static es_err cooperate_name(const char *name, const char **cause)
{
    bool is_found = false;
    for (struct loaded module = {0}; loaded_next(&module);) {
        if (!esi_library_has_name(loaded_file(&module), name))
            continue;
        is_found = true;
        *cause = loaded_refusal(&module);
        if (*cause)
            return ES_EINVAL;
    }
    *cause =
        "no such shared library is loaded. Give the name of its file, without a path, as ldd(1) prints it";
    if (!is_found || !esi_libc_calls_find())
        return ES_ENOTFOUND;
    const es_err error = esi_module_kinds_add_cooperating(name);
    *cause = error == ES_ELIMIT ? "32 libraries are named already" : "no memory";
    if (error != ES_OK)
        return error;
    esi_module_marked_hook = cooperate_module_marked;
    *cause = "mprotect(2) was refused, so its calls cannot be redirected";
    return cooperate_redirect(false) ? ES_OK : ES_EOS;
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

static bool definition_lies_in(const struct link_map *module, const void *function)
{
    struct link_map *map = NULL;
    Dl_info info;
    return dladdr1(function, &info, (void **)&map, RTLD_DL_LINKMAP) && map == module;
}

/* Returns why the module cannot cooperate; NULL: it does now. */
static const char *module_cooperate(const void *address)
{
    struct link_map *map = NULL;
    Dl_info info;
    if (!dladdr1(address, &info, (void **)&map, RTLD_DL_LINKMAP) || !esi_libc_calls_find())
        return "the program is linked with -static. Link it with the shared libc";
    if (definition_lies_in(map, (const void *)esi_libc.read))
        return "the module defines read() itself, as a sanitizer does that is linked statically";
    esi_module_marked_hook = cooperate_module_marked;
    bool is_complete = cooperate_redirect(true) && module_keep_checks(map);
    for (size_t i = 0; i < TABLE_COUNT && is_complete; i++)
        is_complete = esi_imports_redirect_unopened(map, tables[i]);
    return is_complete ? NULL : "mprotect(2) was refused";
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
