/* main.c - engset-types OLDER NEWER: compares the types of two versions of a module.
 *
 * A node starts this program before an upgrade, so libengset needs no libdw, and damaged debug information
 * cannot harm the node. code/types.h describes the output. */
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cli/types/compare.h"

static struct esi_debug_info module_read(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        err(1, "%s", path);
    return esi_debug_info_read(fd);
}

/* The marker of a conversion, "fields3_NAME" or "declared3_NAME", is compared with "state_NAME". */
static void marker_compare(const struct esi_debug_info *old, const struct esi_debug_info *new,
                           const struct esi_entry *marker)
{
    char state[1024];
    const enum esi_comparison comparison = strncmp(marker->name, "fields", 6) == 0     ? ESI_COMPARE_FIELDS
                                           : strncmp(marker->name, "declared", 8) == 0 ? ESI_COMPARE_DECLARED
                                                                                       : ESI_COMPARE_IN_PLACE;
    snprintf(state, sizeof state, "state%s", strchrnul(marker->name, '_'));
    const struct esi_entry *before =
        esi_entries_named(old->markers, comparison == ESI_COMPARE_IN_PLACE ? marker->name : state).all;
    if (before)
        esi_compare(old, new, comparison, marker->name, before->type, marker->type);
    else
        printf("%s described \n", marker->name);
}

int main(int argc, char **argv)
{
    if (argc != 3)
        errx(2, "this program is a part of engset upgrade. Usage: engset-types OLDER.so NEWER.so");
    const struct esi_debug_info old = module_read(argv[1]), new = module_read(argv[2]);
    ESI_ENTRIES_EACH(marker, new.markers)
        marker_compare(&old, &new, marker);
    ESI_ENTRIES_EACH(variable, new.variables)
        if (esi_entries_named(old.variables, variable->name).all)
            printf("both static %s\n", variable->name);
    _exit(fflush(stdout) != 0 || ferror(stdout));
}
