/* isolated.c - begins an isolated child in place of main().
 *
 * An isolated child is this program, started again. Its static variables must have their values, so main() is
 * replaced and the constructors are not. Each behaviour has a constructor that calls esi_begins(). The first
 * one that belongs to the program itself, and not to a shared library, finds all shared libraries ready. It
 * calls the constructors behind it in the program's own list, and then runs the child. */
#include "behaviour/isolated.h"

#include <stdlib.h>
#include <sys/auxv.h>
#include <unistd.h>
#include "base/last_message.h"
#include "platform/dso.h"

struct esi_isolated_hooks esi_isolated_hooks;

typedef void constructor(int count, char **arguments, char **environment);

/* The program's list of constructors, DT_INIT_ARRAY. */
struct constructors {
    constructor *const *all;
    size_t count;
};

static bool has_begun;

static struct constructors find_constructors(void)
{
    const struct esi_dso program = esi_dso_executable();
    return (struct constructors){
        .all = (const void *)(program.base + esi_dso_dynamic(&program, DT_INIT_ARRAY)),
        .count = esi_dso_dynamic(&program, DT_INIT_ARRAYSZ) / sizeof(constructor *),
    };
}

void esi_begins(constructor *place, int count, char **arguments, char **environment)
{
    size_t at = 0;
    if (has_begun)
        return;
    const struct constructors own = find_constructors();
    while (at < own.count && own.all[at] != place)
        at++;
    if (at == own.count)
        return; /* of a shared library */
    has_begun = true;
    if (!getenv(ESI_ISOLATED) || !esi_isolated_hooks.run)
        return;
    /* Whoever starts a program with more rights than his own must not choose what it runs. */
    if (getauxval(AT_SECURE)) {
        esi_last_printf("engset: an isolated child cannot start with more privileges than its user "
                        "(set-user-ID, file capabilities, seteuid() in the node)\n");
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
        return "isolated: not in a program with more privileges than its user (set-user-ID, file "
               "capabilities)";
    if (!has_begun)
        return "isolated: the program itself defines no supervisor or server, only its shared libraries do";
    return NULL;
}
