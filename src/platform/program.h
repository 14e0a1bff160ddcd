/* platform/program.h - the path by which this program is started a second time. */
#ifndef PLATFORM_PROGRAM_H
#define PLATFORM_PROGRAM_H

#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

enum { ESI_PROGRAM_PATH_BYTES = 32 };

/* The path leads to the file that runs, also after that was replaced. False: /proc is not mounted. */
static inline bool esi_program_path(char path[ESI_PROGRAM_PATH_BYTES])
{
    char pid[16] = "";
    /* In a PID namespace without a /proc of its own, getpid() names another program there. */
    if (readlink("/proc/self", pid, sizeof pid - 1) <= 0)
        return false;
    snprintf(path, ESI_PROGRAM_PATH_BYTES, "/proc/%s/exe", pid);
    return true;
}

#endif
