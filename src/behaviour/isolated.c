/* isolated.c - begins an isolated child in place of main().
 *
 * An isolated child is this program, started again. Its static variables must have their values, so main() is
 * replaced and the constructors are not. Each behaviour has a constructor that calls esi_begins(). The first
 * one that belongs to the program itself, and not to a shared library, finds all shared libraries ready. It
 * calls the constructors behind it in the program's own list, and then runs the child. */
#include "behaviour/isolated.h"

#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>
#include "base/last_message.h"
#include "behaviour/part.h"
#include "platform/dso.h"

struct esi_isolated_hooks esi_isolated_hooks;

/* A list of constructors, DT_INIT_ARRAY. */
struct constructors {
    esi_constructor *const *all;
    size_t count;
};

static bool has_begun;

static struct constructors constructors_of(const struct esi_dso *dso)
{
    return (struct constructors){
        .all = (const void *)(dso->base + esi_dso_dynamic(dso, DT_INIT_ARRAY)),
        .count = esi_dso_dynamic(dso, DT_INIT_ARRAYSZ) / sizeof(esi_constructor *),
    };
}

/* Returns the index of `place`, or the length of the list. */
static size_t constructors_find(struct constructors list, esi_constructor *place)
{
    size_t at = 0;
    while (at < list.count && list.all[at] != place)
        at++;
    return at;
}

void esi_constructors_run_after(const struct esi_dso *dso, esi_constructor *place, int count,
                                char **arguments, char **environment)
{
    const struct constructors list = constructors_of(dso);
    for (size_t at = place ? constructors_find(list, place) + 1 : 0; at < list.count; at++)
        list.all[at](count, arguments, environment);
}

void esi_isolated_begin_after(esi_constructor *place, int count, char **arguments, char **environment)
{
    /* Whoever starts a program with more rights than his own must not choose what it runs. */
    if (getauxval(AT_SECURE)) {
        esi_last_printf("engset: an isolated child cannot start with more privileges than its user "
                        "(set-user-ID, file capabilities, seteuid() in the node)\n");
        _exit(ESI_ISOLATED_STATUS);
    }
    const struct esi_dso program = esi_dso_executable();
    esi_constructors_run_after(&program, place, count, arguments, environment);
    esi_isolated_hooks.run();
}

void esi_begins(esi_constructor *place, int count, char **arguments, char **environment)
{
    if (has_begun)
        return;
    const struct esi_dso program = esi_dso_executable();
    const struct constructors own = constructors_of(&program);
    if (constructors_find(own, place) == own.count)
        return; /* of a shared library */
    has_begun = true;
    if (getenv(ESI_ISOLATED) && esi_isolated_hooks.run)
        esi_isolated_begin_after(place, count, arguments, environment);
}

bool esi_isolated_program_begins(void)
{
    return has_begun;
}

/* Does each word of the list have the form NAME.KEY? */
static bool settings_are_qualified(const char *list)
{
    for (list += strspn(list, " "); *list; list += strspn(list, " ")) {
        const size_t length = strcspn(list, " ");
        if (!memchr(list, '.', length))
            return false;
        list += length;
    }
    return true;
}

static const char *isolation_why_not(const es_isolation *isolation)
{
    const char *directory = isolation->directory;
    if (directory && !isolation->confined)
        return ".isolation.directory needs .confined";
    if (isolation->settings && !isolation->confined)
        return ".isolation.settings needs .confined";
    if (directory && directory[0] == '$' && !strchr(directory, '.'))
        return ".isolation.directory names a setting with its application: \"$shop.spool\"";
    if (isolation->settings && !settings_are_qualified(isolation->settings))
        return ".isolation.settings names each setting with its application: \"shop.quality shop.level\"";
    return NULL;
}

const char *esi_isolated_why_not(const es_behaviour *behaviour, const es_isolation *isolation)
{
    const struct esi_version_hooks *versions = esi_version_hooks;
    if (!esi_isolated_hooks.outside)
        return "isolated: a program with libengset.a also needs -Wl,-u,esi_isolated_is_wanted";
    if (getauxval(AT_SECURE))
        return "isolated: not in a program with more privileges than its user (set-user-ID, file "
               "capabilities)";
    const bool is_in_module = versions && versions->is_in_module(behaviour);
    if (!has_begun && !is_in_module)
        return "isolated: the program itself defines no supervisor or server, only its shared libraries do";
    return isolation_why_not(isolation);
}
