/* isolated.c - begins an isolated child in place of main().
 *
 * An isolated child is this program, started again. Its static variables must have their values, so main() is
 * replaced and the constructors are not. Each behaviour has a constructor that calls esi_begins(). The first
 * one that belongs to the program itself, and not to a shared library, finds all shared libraries ready. It
 * calls the constructors behind it in the program's own list, and then runs the child. */
#include "behaviour/isolated.h"

#include <link.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <unistd.h>
#include "base/last_message.h"

struct esi_isolated_hooks esi_isolated_hooks;

typedef void constructor(int count, char **arguments, char **environment);

/* The program's list of constructors, DT_INIT_ARRAY. */
struct constructors {
    constructor *const *all;
    size_t count;
};

static bool has_begun;

static int find_constructors(struct dl_phdr_info *info, size_t size, void *out)
{
    struct constructors *found = out;
    (void)size;
    for (int i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Dyn) *entry = (const void *)(info->dlpi_addr + info->dlpi_phdr[i].p_vaddr);
        for (; info->dlpi_phdr[i].p_type == PT_DYNAMIC && entry->d_tag != DT_NULL; entry++) {
            if (entry->d_tag == DT_INIT_ARRAY)
                found->all = (const void *)(info->dlpi_addr + entry->d_un.d_ptr);
            else if (entry->d_tag == DT_INIT_ARRAYSZ)
                found->count = entry->d_un.d_val / sizeof *found->all;
        }
    }
    return 1; /* the program itself comes first */
}

void esi_begins(constructor *place, int count, char **arguments, char **environment)
{
    struct constructors own = {0};
    size_t at = 0;
    if (has_begun)
        return;
    dl_iterate_phdr(find_constructors, &own);
    while (at < own.count && own.all[at] != place)
        at++;
    if (at == own.count)
        return; /* of a shared library */
    has_begun = true;
    if (!getenv(ESI_ISOLATED) || !esi_isolated_hooks.run)
        return;
    /* Whoever starts a program with more rights than his own must not choose what it runs. */
    if (getauxval(AT_SECURE)) {
        esi_last_printf(
            "engset: an isolated child cannot start with more rights than its user (set-user-ID, file "
            "capabilities, seteuid() in the node)\n");
        _exit(ESI_ISOLATED_STATUS);
    }
    while (++at < own.count)
        own.all[at](count, arguments, environment);
    esi_isolated_hooks.run();
}

const char *esi_isolated_why_not(void)
{
    if (!esi_isolated_hooks.outside)
        return "isolated: a program with libengset.a also needs -Wl,-u,esi_isolated_is_wanted";
    if (getauxval(AT_SECURE))
        return "isolated: not in a program with more rights than its user (set-user-ID, file capabilities)";
    if (!has_begun)
        return "isolated: the program itself defines no supervisor or server, only its shared libraries do";
    return NULL;
}
