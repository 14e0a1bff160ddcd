/* tests/support/descriptors.h - counts open descriptors. A test compares the count before and after. */
#ifndef TESTS_SUPPORT_DESCRIPTORS_H
#define TESTS_SUPPORT_DESCRIPTORS_H

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the next descriptor in `folder`, which is /proc/PID/fd, and writes what it refers to. After the last
 * one it returns -1. Files of /proc and /sys are left out: the caller has such a directory open, and the
 * watchdog briefly opens files there for the state of a thread or the CPU quota. */
static inline int descriptors_next(DIR *folder, char *target, size_t size)
{
    for (struct dirent *entry; folder && (entry = readdir(folder));) {
        const ssize_t length = readlinkat(dirfd(folder), entry->d_name, target, size - 1);
        if (length <= 0)
            continue;
        target[length] = '\0';
        if (strncmp(target, "/proc/", 6) != 0 && strncmp(target, "/sys/", 5) != 0)
            return (int)strtol(entry->d_name, NULL, 10);
    }
    return -1;
}

/* Counts the descriptors of the OS process `pid`. */
static inline int descriptors_of(pid_t pid)
{
    int count = 0;
    char path[32], target[8];
    snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    DIR *folder = opendir(path);
    while (descriptors_next(folder, target, sizeof target) >= 0)
        count++;
    if (folder)
        closedir(folder);
    return count;
}

static inline int descriptors_open(void)
{
    return descriptors_of(getpid());
}

#endif
