/* platform/tasks.c - asks the kernel about its tasks. */
#include "platform/tasks.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* The file has a line like "0.20 0.18 0.12 1/80 11206". Returns -1 without it. */
static int64_t tasks_of_machine(void)
{
    char line[128];
    FILE *file = fopen("/proc/loadavg", "re");
    if (!file)
        return -1;
    const char *slash = fgets(line, sizeof line, file) ? strchr(line, '/') : NULL;
    (void)fclose(file); /* it was only read */
    return slash ? strtoll(slash + 1, NULL, 10) : -1;
}

/* The directory of an OS process's threads has a link for each of them, and two more. */
static int64_t tasks_of_user(void)
{
    if (prctl(PR_GET_SECCOMP, 0, 0, 0, 0) != 0) /* a filter may kill for the calls below */
        return -1;
    DIR *processes = opendir("/proc");
    if (!processes)
        return -1;
    const uid_t user = getuid();
    int64_t count = 0;
    for (const struct dirent *entry; (entry = readdir(processes));) {
        char path[sizeof entry->d_name + sizeof "/task"];
        struct stat status;
        if (!isdigit((unsigned char)entry->d_name[0]))
            continue;
        (void)snprintf(path, sizeof path, "%s/task", entry->d_name);
        if (fstatat(dirfd(processes), path, &status, 0) == 0 && status.st_uid == user)
            count += (int64_t)status.st_nlink - 2;
    }
    (void)closedir(processes); /* it was only read */
    return count;
}

int64_t esi_tasks_left(int64_t max, int64_t enough)
{
    const int64_t of_machine = tasks_of_machine();
    if (of_machine >= 0 && max - of_machine >= enough)
        return max - of_machine;
    const int64_t of_user = tasks_of_user();
    return of_user < 0 ? -1 : MAX(max - of_user, 0);
}

bool esi_tasks_may_be_unlimited(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (getuid() == 0)
        return true;
    if (prctl(PR_GET_SECCOMP, 0, 0, 0, 0) != 0 || syscall(SYS_capget, &header, sets) != 0)
        return false; /* a filter may kill for that call */
    return sets[0].effective & (CAP_TO_MASK(CAP_SYS_ADMIN) | CAP_TO_MASK(CAP_SYS_RESOURCE));
}

bool esi_task_may_have_child(void)
{
    siginfo_t info;
    if (prctl(PR_GET_SECCOMP, 0, 0, 0, 0) != 0) /* a filter may kill for the call below */
        return true;
    const int result = waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT | __WALL | __WNOTHREAD);
    return result == 0 || errno != ECHILD;
}
