/* verb_of_node.c - passes a verb on to engset-node, which is in the same folder as this program. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cli/verb.h"
#include "platform/program.h"

int esi_verb_of_node(int argc, char **argv)
{
    static const char ending[] = "engset-node";
    char path[PATH_MAX + sizeof ending] = "", start[PATH_MAX];
    char *slash = readlink("/proc/self/exe", path, PATH_MAX - 1) > 0 ? strrchr(path, '/') : NULL;
    (void)argc;
    memcpy(slash ? slash + 1 : path, ending, sizeof ending);
    argv[-1] = path; /* in place of this program's name */
    esi_program_start_path(start);
    if (setenv("ES_PROGRAM", start, 1) ==
        0)                            /* a restart goes through this program, and so through its links */
        (void)execvp(path, argv - 1); /* it returns only after a failure */
    fprintf(stderr, "error: %s cannot be started: %s. Install Engset again.\n", path, strerror(errno));
    return ESI_FAILED;
}
