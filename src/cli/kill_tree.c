/* kill_tree.c - finds the descendants of an OS process in /proc, and kills them.
 *
 * A process group would be simpler, but would cut the program off from the terminal: from Ctrl-C, and from the
 * input of a debugger. */
#include "cli/kill_tree.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Returns 0 if `pid` has exited. */
static pid_t tree_read_parent(pid_t pid)
{
    char path[32], text[256];
    int parent = 0;
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    FILE *file = fopen(path, "re");
    if (!file)
        return 0;
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    (void)fclose(file);                        /* the file was only read */
    const char *name_end = strrchr(text, ')'); /* "PID (NAME) STATE PARENT ..." */
    return name_end && sscanf(name_end, ") %*c %d", &parent) == 1 ? parent : 0;
}

/* A stopped process starts no child and reaps none, so the pids of its children stay theirs. */
void esi_kill_tree(pid_t pid)
{
    if (kill(pid, SIGSTOP) != 0)
        return;
    DIR *all = opendir("/proc");
    for (const struct dirent *entry; all && (entry = readdir(all));) {
        const pid_t other = (pid_t)strtol(entry->d_name, NULL, 10);
        if (other > 0 && tree_read_parent(other) == pid)
            esi_kill_tree(other);
    }
    if (all)
        closedir(all);
    (void)kill(pid, SIGKILL); /* it could be stopped, so it can be killed */
}
