/* quota.c - reads the CPU quotas and the memory limits of control groups.
 *
 * Version 2: MOUNT/GROUP/cpu.max has "QUOTA PERIOD" or "max PERIOD". Version 1: MOUNT/cpu/GROUP/ has
 * cpu.cfs_quota_us (-1: none) and cpu.cfs_period_us.
 *
 * A group's parents limit it too. In a container the path
 * may be one of the host, which is not visible: then only the visible groups count, and the mount itself is
 * the container's. */
#include "platform/quota.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "platform/proc_self.h"

enum { PATH = 4096 };

int64_t esi_quota_start_millicores;

struct esi_quota_source esi_quota_system(void)
{
    return (struct esi_quota_source){ESI_PROC_SELF("cgroup"), "/sys/fs/cgroup"};
}

/* Reads the first line of a small file. False: it does not exist. */
static bool read_line(const char *folder, const char *name, char line[64])
{
    char path[PATH + 32];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    FILE *file = fopen(path, "re");
    if (!file)
        return false;
    bool has_line = fgets(line, 64, file) != NULL;
    (void)fclose(file); /* was only read */
    return has_line;
}

/* ---- the groups ---- */

struct walk {
    const char *controller; /* of version 1 */
    void (*visit)(const char *folder, bool is_version_2, void *result);
    void *result;
};

/* Visits `folder` and its parents, up to the path of length `mount`. `folder` is changed. */
static void walk_up(const struct walk *walk, char *folder, size_t mount, bool is_version_2)
{
    for (;;) {
        walk->visit(folder, is_version_2, walk->result);
        char *slash = strrchr(folder, '/');
        if (strlen(folder) <= mount || !slash)
            return;
        *slash = '\0';
    }
}

/* Does a list such as "cpu,cpuacct" contain `name`? */
static bool has_controller(const char *controllers, const char *name)
{
    for (const char *at = controllers; *at; at += strcspn(at, ","), at += *at == ',')
        if (strcspn(at, ",") == strlen(name) && memcmp(at, name, strlen(name)) == 0)
            return true;
    return false;
}

/* A line of /proc/self/cgroup: NUMBER:CONTROLLERS:PATH. Version 2 has the number 0 and no controllers. */
static void walk_line(const struct walk *walk, char *line, const char *mount)
{
    char folder[PATH];
    char *controllers = strchr(line, ':');
    char *path = controllers ? strchr(controllers + 1, ':') : NULL;
    if (!path)
        return;
    *controllers++ = *path++ = '\0';
    path[strcspn(path, "\n")] = '\0';
    if (strcmp(path, "/") == 0)
        path = "";
    bool is_version_2 = !*controllers;
    if (!is_version_2 && !has_controller(controllers, walk->controller))
        return;
    const int root = is_version_2 ? snprintf(folder, sizeof folder, "%s", mount)
                                  : snprintf(folder, sizeof folder, "%s/%s", mount, walk->controller);
    if ((size_t)root + strlen(path) >= sizeof folder)
        return;
    memcpy(folder + root, path, strlen(path) + 1);
    walk_up(walk, folder, (size_t)root, is_version_2);
}

static void walk_groups(const struct walk *walk, const struct esi_quota_source *source)
{
    char line[PATH];
    FILE *file = fopen(source->groups, "re");
    if (!file)
        return;
    while (fgets(line, sizeof line, file))
        walk_line(walk, line, source->mount);
    (void)fclose(file); /* was only read */
}

/* ---- the CPU ---- */

static void cpu_visit(const char *folder, bool is_version_2, void *result)
{
    int64_t *least = result;
    char quota_text[64], period_text[64];
    long long period = 0;
    if (!read_line(folder, is_version_2 ? "cpu.max" : "cpu.cfs_quota_us", quota_text))
        return;
    char *rest;
    const long long quota = strtoll(quota_text, &rest, 10); /* "max" gives 0 */
    if (is_version_2)
        period = strtoll(rest, NULL, 10);
    else if (read_line(folder, "cpu.cfs_period_us", period_text))
        period = strtoll(period_text, NULL, 10);
    const int64_t millicores = quota > 0 && period > 0 ? (quota * 1000 + period - 1) / period : 0;
    if (*least <= 0 || (millicores > 0 && millicores < *least))
        *least = millicores;
}

int64_t esi_quota_millicores(const struct esi_quota_source *source)
{
    int64_t least = -1;
    walk_groups(&(struct walk){"cpu", cpu_visit, &least}, source);
    return least;
}

int esi_quota_cores(const struct esi_quota_source *source)
{
    return (int)((esi_quota_millicores(source) + 999) / 1000);
}

/* ---- threads ---- */

static void pids_visit(const char *folder, bool is_version_2 __attribute__((unused)), void *result)
{
    int64_t *least = result;
    char line[64];
    if (!read_line(folder, "pids.max", line) || strncmp(line, "max", 3) == 0)
        return;
    int64_t left = strtoll(line, NULL, 10);
    if (read_line(folder, "pids.current", line))
        left -= strtoll(line, NULL, 10);
    if (*least < 0 || left < *least)
        *least = left > 0 ? left : 0;
}

int64_t esi_quota_pids_left(const struct esi_quota_source *source)
{
    int64_t least = -1;
    walk_groups(&(struct walk){"pids", pids_visit, &least}, source);
    return least;
}

/* ---- memory ---- */

/* Returns the bytes that the kernel takes back before it kills. The files of tmpfs are on neither list. */
static int64_t memory_reclaimable(const char *folder, bool is_version_2)
{
    static const char *const keys[2][4] = {
        {"total_active_file ", "total_inactive_file "},
        {"active_file ", "inactive_file ", "slab_reclaimable "},
    };
    char path[PATH + 32], line[128];
    int64_t bytes = 0;
    (void)snprintf(path, sizeof path, "%s/memory.stat", folder);
    FILE *file = fopen(path, "re");
    if (!file)
        return 0;
    while (fgets(line, sizeof line, file))
        for (const char *const *key = keys[is_version_2]; *key; key++)
            if (strncmp(line, *key, strlen(*key)) == 0)
                bytes += strtoll(line + strlen(*key), NULL, 10);
    (void)fclose(file); /* was only read */
    return bytes;
}

static void memory_visit(const char *folder, bool is_version_2, void *result)
{
    struct esi_quota_memory *tightest = result;
    char line[64];
    if (!read_line(folder, is_version_2 ? "memory.max" : "memory.limit_in_bytes", line))
        return;
    const int64_t limit = strtoll(line, NULL, 10);
    if (limit <= 0 || limit > INT64_MAX / 2) /* no limit: "max", or in version 1 almost INT64_MAX */
        return;
    if (!read_line(folder, is_version_2 ? "memory.current" : "memory.usage_in_bytes", line))
        return;
    const int64_t kept = strtoll(line, NULL, 10) - memory_reclaimable(folder, is_version_2);
    const int64_t used = kept > 0 ? kept : 0; /* the files are read at two moments */
    if (!tightest->limit_bytes || limit - used < tightest->limit_bytes - tightest->used_bytes)
        *tightest = (struct esi_quota_memory){.used_bytes = used, .limit_bytes = limit};
}

struct esi_quota_memory esi_quota_memory(const struct esi_quota_source *source)
{
    struct esi_quota_memory tightest = {0};
    walk_groups(&(struct walk){"memory", memory_visit, &tightest}, source);
    return tightest;
}
