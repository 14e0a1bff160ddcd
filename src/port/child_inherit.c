/* child_inherit.c - reads the attributes and privileges that a child program would inherit now. */
#include "port/child_inherit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <fcntl.h>
#include <unistd.h>
#include "base/fnv.h"
#include "port/fd_limit.h"

/* Two different sets of rights have the same hash in 1 of 2^64 cases. */
static void child_inherit_add(uint64_t *hash, const void *bytes, size_t size)
{
    *hash = esi_fnv_add(*hash, bytes, size);
}

static void add_number(uint64_t *hash, uint64_t number)
{
    child_inherit_add(hash, &number, sizeof number);
}

/* Reads a line of /proc/thread-self/status. Before Linux 5.9 the file does not state the number of seccomp
 * filters, only whether there is one. */
static void child_inherit_take_line(struct esi_inherited *out, const char *line)
{
    static const char *const rights[] = {"Uid:", "Gid:", "Groups:", "Cap", "NoNewPrivs:", "Seccomp"};
    unsigned int umask;
    unsigned long long signals;
    for (size_t i = 0; i < sizeof rights / sizeof *rights; i++)
        if (strncmp(line, rights[i], strlen(rights[i])) == 0)
            child_inherit_add(&out->rights, line, strlen(line));
    if (sscanf(line, "Umask: %o", &umask) == 1)
        out->umask = (int32_t)umask;
    else if (sscanf(line, "SigIgn: %llx", &signals) == 1)
        out->ignored = signals;
}

static void take_cgroup(struct esi_inherited *out, const char *line)
{
    child_inherit_add(&out->rights, line, strlen(line));
}

/* False: the file cannot be read completely. */
static bool child_inherit_read_lines(const char *path, void (*take)(struct esi_inherited *, const char *),
                                     struct esi_inherited *out)
{
    char *line = NULL;
    size_t size = 0;
    FILE *file = fopen(path, "re");
    if (!file)
        return false;
    while (getline(&line, &size, file) > 0)
        take(out, line);
    bool is_whole = feof(file) != 0;
    free(line);
    (void)fclose(file); /* the file was only read */
    return is_whole;
}

static void child_inherit_add_place(uint64_t *hash, const char *path)
{
    struct statx place = {.stx_mask = 0};
    /* If the path does not exist, `place` stays 0. */
    (void)statx(AT_FDCWD, path, 0, STATX_INO | STATX_MNT_ID, &place);
    add_number(hash, place.stx_ino);
    add_number(hash, (uint64_t)place.stx_dev_major << 32 | place.stx_dev_minor);
    add_number(hash, place.stx_mask & STATX_MNT_ID ? place.stx_mnt_id : 0);
}

void esi_inherit_now(struct esi_inherited *out)
{
    static const char *const places[] = {
        "/",
        "/proc/thread-self/ns/cgroup",
        "/proc/thread-self/ns/ipc",
        "/proc/thread-self/ns/mnt",
        "/proc/thread-self/ns/net",
        "/proc/thread-self/ns/pid_for_children",
        "/proc/thread-self/ns/time_for_children",
        "/proc/thread-self/ns/user",
        "/proc/thread-self/ns/uts",
    };
    *out = (struct esi_inherited){.rights = ESI_FNV_OF_NOTHING, .umask = -1};
    bool is_known = child_inherit_read_lines("/proc/thread-self/status", child_inherit_take_line, out);
    child_inherit_read_lines("/proc/thread-self/cgroup", take_cgroup, out); /* a kernel may have none */
    for (size_t i = 0; i < sizeof places / sizeof *places; i++)
        child_inherit_add_place(&out->rights, places[i]);
    add_number(&out->rights, (uint64_t)prctl(PR_GET_SECUREBITS));
    if (!is_known)
        out->rights = 0;
    out->nice = getpriority(PRIO_PROCESS, (id_t)getpid());
    for (int i = 0; i < RLIM_NLIMITS; i++)
        getrlimit(i, &out->limits[i]);
    out->limits[RLIMIT_NOFILE] = esi_fd_limit_original();
}

bool esi_inherit_suffices(const struct esi_inherited *then, const struct esi_inherited *now)
{
    for (int i = 0; i < RLIM_NLIMITS; i++)
        if (now->limits[i].rlim_max > then->limits[i].rlim_max)
            return false; /* another OS process with the right to do so may have raised the limit */
    return now->rights != 0 && now->rights == then->rights;
}
