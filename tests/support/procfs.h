/* tests/support/procfs.h - reads /proc. `pid` is the id of an OS process or of a thread; 0 is this OS
 * process. `name` is a file of its folder, such as "status". */
#ifndef TESTS_SUPPORT_PROCFS_H
#define TESTS_SUPPORT_PROCFS_H

#include <dirent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

/* Returns NULL if `pid` has ended. */
static inline FILE *procfs_open(pid_t pid, const char *name)
{
    char path[64];
    if (pid)
        (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    else
        (void)snprintf(path, sizeof path, "/proc/self/%s", name);
    return fopen(path, "re");
}

/* Returns the sum of the numbers in the lines that begin with `key`, or -1 if there is none. */
static inline long long procfs_number(pid_t pid, const char *name, const char *key)
{
    FILE *file = procfs_open(pid, name);
    if (!file)
        return -1;
    const int base = strncmp(key, "Cap", 3) == 0 ? 16 : 10; /* capabilities are masks */
    long long sum = 0;
    bool is_found = false;
    for (char line[256]; fgets(line, sizeof line, file);) {
        if (strncmp(line, key, strlen(key)) == 0) {
            sum += strtoll(line + strlen(key), NULL, base);
            is_found = true;
        }
    }
    (void)fclose(file);
    return is_found ? sum : -1;
}

/* The same for a size, which must be there. */
static inline long long procfs_bytes(pid_t pid, const char *name, const char *key)
{
    const long long kib = procfs_number(pid, name, key);
    if (kib < 0) {
        (void)fprintf(stderr, "/proc has no %s in the %s of %d\n", key, name, (int)pid);
        abort();
    }
    return 1024 * kib;
}

static inline long long resident_bytes(void)
{
    return procfs_bytes(0, "status", "VmRSS:");
}

struct procfs_stat {
    char name[16];
    char state; /* 'S' sleeps, 'T' is stopped; 0 if `pid` has ended */
    int parent;
    unsigned flags;
};

static inline struct procfs_stat procfs_stat_of(pid_t pid)
{
    struct procfs_stat about = {0};
    FILE *file = procfs_open(pid, "stat");
    if (!file)
        return about;
    /* NOLINTNEXTLINE(cert-err34-c): the kernel has written these numbers */
    if (fscanf(file, "%*d (%15[^)]) %c %d %*d %*d %*d %*d %u", about.name, &about.state, &about.parent,
               &about.flags) != 4)
        about.state = 0;
    (void)fclose(file);
    return about;
}

/* Returns the next id in "/proc" or "/proc/self/task". After the last one it closes `ids` and returns 0. */
static inline pid_t procfs_next_id(DIR *ids)
{
    for (const struct dirent *entry; (entry = readdir(ids));) {
        const pid_t id = (pid_t)strtol(entry->d_name, NULL, 10);
        if (id > 0)
            return id;
    }
    closedir(ids);
    return 0;
}

struct procfs_mapping {
    size_t from, to;
    bool is_writable;
    char line[512];
};

/* Reads the next line of "maps". After the last one it closes `maps` and returns false. */
static inline bool procfs_next_mapping(FILE *maps, struct procfs_mapping *out)
{
    if (!fgets(out->line, sizeof out->line, maps)) {
        (void)fclose(maps);
        return false;
    }
    char *rest;
    out->from = strtoul(out->line, &rest, 16);
    out->to = strtoul(rest + 1, &rest, 16);
    out->is_writable = strncmp(rest, " rw", 3) == 0;
    return true;
}

/* Counts the mappings of this OS process whose line has `part`. */
static inline int procfs_count_mappings(const char *part)
{
    int count = 0;
    FILE *maps = procfs_open(0, "maps");
    for (struct procfs_mapping mapping; procfs_next_mapping(maps, &mapping);)
        count += strstr(mapping.line, part) != NULL;
    return count;
}

#endif
