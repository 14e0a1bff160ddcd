/* tests/support/remove_all.h - removes a test's temporary folder. */
#ifndef TESTS_SUPPORT_REMOVE_ALL_H
#define TESTS_SUPPORT_REMOVE_ALL_H

#include <ftw.h>
#include <stdio.h>

static inline int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *position)
{
    (void)about, (void)kind, (void)position;
    return remove(path);
}

/* As `rm -r`. Returns 0 or -1. A file operation of a killed process may still create or rename a file meanwhile. */
static inline int remove_all(const char *path)
{
    enum { TRIES = 8 };
    for (int i = 0; i < TRIES; i++) {
        if (nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0)
            return 0;
    }
    return -1;
}

#endif
