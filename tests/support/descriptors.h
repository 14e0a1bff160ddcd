/* tests/support/descriptors.h - counts open descriptors. A test compares the count before and after. */
#ifndef TESTS_SUPPORT_DESCRIPTORS_H
#define TESTS_SUPPORT_DESCRIPTORS_H

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Counts the descriptors of the OS process `pid`, except files of /proc and /sys. This function has such a
 * directory open, and the watchdog briefly opens files there for the state of a thread or the CPU quota. */
static inline int descriptors_of(pid_t pid)
{
    int count = 0;
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    DIR *folder = opendir(path);
    for (struct dirent *entry; folder && (entry = readdir(folder));) {
        char target[8] = "";
        if (readlinkat(dirfd(folder), entry->d_name, target, sizeof target) > 0)
            count += memcmp(target, "/proc/", 6) != 0 && memcmp(target, "/sys/", 5) != 0;
    }
    if (folder)
        closedir(folder);
    return count;
}

static inline int descriptors_open(void)
{
    return descriptors_of(getpid());
}

#endif
