/* kill_tree.c - finds the descendants of an OS process in /proc, and kills them.
 *
 * A process group would be simpler, but would cut the program off from the terminal: from Ctrl-C, and from the
 * input of a debugger. */
#include "cli/kill_tree.h"

#include <dirent.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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
    if (!name_end || sscanf(name_end, ") %*c %d", &parent) != 1)
        return 0;
    return parent;
}

/* After `unshare --pid` without a new mount, /proc shows the pids of another namespace. */
static bool tree_proc_is_ours(void)
{
    char text[16] = "";
    return readlink("/proc/self", text, sizeof text - 1) > 0 && strtol(text, NULL, 10) == getpid();
}

static void tree_kill_children(pid_t parent)
{
    DIR *all = opendir("/proc");
    if (!all)
        return;
    for (const struct dirent *entry = readdir(all); entry; entry = readdir(all)) {
        const pid_t other = (pid_t)strtol(entry->d_name, NULL, 10);
        if (other > 0 && tree_read_parent(other) == parent)
            esi_kill_tree(other);
    }
    closedir(all);
}

/* A stopped process starts no child and reaps none, so the pids of its children stay theirs. */
void esi_kill_tree(pid_t pid)
{
    if (kill(pid, SIGSTOP) != 0)
        return;
    if (tree_proc_is_ours())
        tree_kill_children(pid);
    (void)kill(pid, SIGKILL); /* it could be stopped, so it can be killed */
}
