/* quota.c - reads the CPU quotas of control groups.
 *
 * Version 2: MOUNT/GROUP/cpu.max has "QUOTA PERIOD" or "max PERIOD". Version 1: MOUNT/cpu/GROUP/ has
 * cpu.cfs_quota_us (-1: none) and cpu.cfs_period_us. A group's parents limit it too. In a container the path
 * may be one of the host, which is not visible: then only the visible groups count, and the mount itself is
 * the container's. */
#include "platform/quota.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PATH = 4096 };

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

/* Returns the quota in thousandths of a core; 0: the group has none. */
static long long quota_of(const char *folder, bool is_version_2)
{
    char quota_text[64], period_text[64];
    long long quota, period = 0;
    if (!read_line(folder, is_version_2 ? "cpu.max" : "cpu.cfs_quota_us", quota_text))
        return 0;
    char *rest;
    quota = strtoll(quota_text, &rest, 10); /* "max" gives 0 */
    if (is_version_2)
        period = strtoll(rest, NULL, 10);
    else if (read_line(folder, "cpu.cfs_period_us", period_text))
        period = strtoll(period_text, NULL, 10);
    return quota > 0 && period > 0 ? (quota * 1000 + period - 1) / period : 0;
}

/* Returns the smallest quota of `folder` and its parents, up to the path of length `mount`. `folder` is
 * changed. */
static long long least_quota(char *folder, size_t mount, bool is_version_2)
{
    long long least = 0;
    for (;;) {
        long long quota = quota_of(folder, is_version_2);
        if (quota && (!least || quota < least))
            least = quota;
        char *slash = strrchr(folder, '/');
        if (strlen(folder) <= mount || !slash)
            return least;
        *slash = '\0';
    }
}

/* Does a list such as "cpu,cpuacct" contain "cpu"? */
static bool has_cpu(const char *controllers)
{
    for (const char *at = controllers; *at; at += strcspn(at, ","), at += *at == ',')
        if (strcspn(at, ",") == 3 && memcmp(at, "cpu", 3) == 0)
            return true;
    return false;
}

/* A line of /proc/self/cgroup: NUMBER:CONTROLLERS:PATH. Version 2 has the number 0 and no controllers. */
static long long quota_of_line(char *line, const char *mount)
{
    char folder[PATH];
    char *controllers = strchr(line, ':');
    char *path = controllers ? strchr(controllers + 1, ':') : NULL;
    if (!path)
        return 0;
    *controllers++ = *path++ = '\0';
    path[strcspn(path, "\n")] = '\0';
    if (strcmp(path, "/") == 0)
        path = "";
    bool is_version_2 = !*controllers;
    if (!is_version_2 && !has_cpu(controllers))
        return 0;
    int root = snprintf(folder, sizeof folder, "%s%s", mount, is_version_2 ? "" : "/cpu");
    if ((size_t)root + strlen(path) >= sizeof folder)
        return 0;
    memcpy(folder + root, path, strlen(path) + 1);
    return least_quota(folder, (size_t)root, is_version_2);
}

int esi_quota_cores(const struct esi_quota_source *source)
{
    char line[PATH];
    long long least = 0;
    FILE *file = fopen(source->groups, "re");
    while (file && fgets(line, sizeof line, file)) {
        long long quota = quota_of_line(line, source->mount);
        if (quota && (!least || quota < least))
            least = quota;
    }
    if (file)
        (void)fclose(file); /* was only read */
    return (int)((least + 999) / 1000);
}
