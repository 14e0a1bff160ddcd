/* platform/quota.h - how many cores and threads, and how much memory, the control groups of a container allow. */
#ifndef PLATFORM_QUOTA_H
#define PLATFORM_QUOTA_H

#include <stdint.h>

/* Where to read the quotas: the kernel's files, or a test's. */
struct esi_quota_source {
    const char *groups; /* /proc/self/cgroup */
    const char *mount;  /* /sys/fs/cgroup */
};

struct esi_quota_source esi_quota_system(void);

/* Returns the smallest quota among the OS process's control groups (version 1 and 2) and their parents, in
 * cores and rounded up; 0: there is none. Any thread. */
int esi_quota_cores(const struct esi_quota_source *source);

/* The same in thousandths of a core. -1: no file of a quota can be read. */
int64_t esi_quota_millicores(const struct esi_quota_source *source);

/* What that function has returned when the node chose its schedulers. Written before its threads start. */
extern int64_t esi_quota_start_millicores;

/* Returns how many more threads and OS processes the tightest group allows. -1: there is no limit. Any thread. */
int64_t esi_quota_pids_left(const struct esi_quota_source *source);

struct esi_quota_memory {
    int64_t used_bytes;  /* by all OS processes of the group, without the cache that the kernel can drop */
    int64_t limit_bytes; /* 0: there is none */
};

/* Returns the figures of the group that has the least memory left. Any thread. */
struct esi_quota_memory esi_quota_memory(const struct esi_quota_source *source);

#endif
