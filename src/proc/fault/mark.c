/* proc/fault/mark.c - takes a module's mark, or the promise of es_contain(), and redirects the module's calls
 * of libc to the replacements in proc/libc. */
#include "proc/fault/mark.h"

#include <dlfcn.h>
#include <gnu/libc-version.h>
#include <link.h>
#include <string.h>
#define ES_NO_MARK /* this file must not mark its module */
#include <engset/mark.h>
#include "base/log.h"
#include "base/shadow.h"
#include "base/uninterrupted.h"
#include "platform/imports.h"
#include "proc/fault/call_site.h"
#include "proc/fault/cxx_runtime.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/aborts.h"
#include "proc/libc/closes.h"
#include "proc/libc/free_checks.h"
#include "proc/libc/lookups.h"
#include "proc/libc/signalfd.h"
#include "proc/libc/sort.h"
#include "proc/libc/stdio_checks.h"
#include "proc/libc/texts.h"
#include "proc/libc/times.h"
#include "proc/libc/tokens.h"

/* For all code in which a fault ends only its process. */
static const struct esi_import *const tables[] = {esi_assert_imports, esi_lookup_imports,  esi_sort_imports,
                                                  esi_stdio_imports,  esi_text_imports,    esi_time_imports,
                                                  esi_token_imports,  esi_signalfd_imports};

void (*_Atomic esi_module_marked_hook)(void);

/* NULL in a static program. */
static const struct link_map *mark_map_of(const void *address)
{
    struct link_map *map = NULL;
    Dl_info info;
    return dladdr1(address, &info, (void **)&map, RTLD_DL_LINKMAP) ? map : NULL;
}

static void mark_redirect(const struct link_map *map, const struct esi_import *table)
{
    const uint32_t before = esi_uninterrupted_begin();
    if (!esi_imports_redirect(map, table))
        esi_log(
            ESI_LOG_WARNING,
            "mprotect(2) was refused for %s: some of its bugs in calls of libc will end the node, and not "
            "only their process",
            map->l_name[0] ? map->l_name : "the program");
    esi_uninterrupted_end(before);
}

static void mark_redirect_all(const struct link_map *map)
{
    for (size_t i = 0; i < sizeof tables / sizeof(const struct esi_import *); i++)
        mark_redirect(map, tables[i]);
    if (!esi_shadow_is_on()) /* its free() checks more */
        mark_redirect(map, esi_free_imports);
}

void esi_mark_redirect(const void *address, const struct esi_import *const *replacements)
{
    const struct link_map *map = mark_map_of(address);
    for (; map && *replacements; replacements++)
        mark_redirect(map, *replacements);
}

/* Other modules and exit() call into the runtime, so its module is never unloaded. */
__attribute__((constructor(150))) static void mark_keep_runtime(void)
{
    const struct link_map *map = mark_map_of(tables);
    if (map && map->l_prev)
        (void)dlopen(map->l_name, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE); /* it is loaded */
}

void esi_module_mark(const void *address, unsigned flags)
{
    const struct link_map *map = mark_map_of(address);
    if (!esi_module_kinds_add_mark((uintptr_t)address, map ? map->l_addr : 0, flags))
        return;
    if (esi_shadow_is_on())
        esi_call_sites_forget();
    esi_cxx_find(map ? map->l_name : NULL);
    if (!map)
        return;
    mark_redirect_all(map);
    esi_tokens_redirect_others();
    esi_closes_redirect();
    void (*marked)(void) = esi_module_marked_hook;
    if (marked)
        marked();
}

void esi_module_unmark(const void *address)
{
    const struct link_map *map = mark_map_of(address);
    esi_module_kinds_remove_mark(map ? map->l_addr : 0);
}

struct search {
    const char *soname;
    const void *inside; /* an address in the library; NULL: it is not found */
};

static int search_compare(struct dl_phdr_info *info, size_t size, void *argument)
{
    struct search *search = argument;
    (void)size;
    const char *slash = strrchr(info->dlpi_name, '/');
    if (strcmp(slash ? slash + 1 : info->dlpi_name, search->soname) == 0)
        search->inside = info->dlpi_phdr;
    return search->inside != NULL;
}

es_err es_contain(const char *soname)
{
    struct search search = {.soname = soname};
    if (!soname || strlen(soname) >= ESI_PROMISE_BYTES)
        return ES_EINVAL;
    dl_iterate_phdr(search_compare, &search);
    if (!search.inside)
        return ES_ENOTFOUND;
    const es_err err = esi_module_kinds_add_promise(soname);
    const struct link_map *map = mark_map_of(search.inside);
    const bool is_runtime_or_libc = map == mark_map_of(tables) || map == mark_map_of(gnu_get_libc_version());
    if (err == ES_OK && map && !is_runtime_or_libc) {
        mark_redirect_all(map);
        mark_redirect(map, esi_abort_imports);
    }
    return err;
}
