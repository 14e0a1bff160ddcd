/* platform/quota.h - the CPU quota of a container: how many cores its control groups allow in a period. */
#ifndef PLATFORM_QUOTA_H
#define PLATFORM_QUOTA_H

/* Where to read the quotas: the kernel's files, or a test's. */
struct esi_quota_source {
    const char *groups; /* /proc/self/cgroup */
    const char *mount;  /* /sys/fs/cgroup */
};

/* Returns the smallest quota among the OS process's control groups (version 1 and 2) and their parents, in
 * cores and rounded up; 0: there is none. Any thread. */
int esi_quota_cores(const struct esi_quota_source *source);

#endif
