/* descriptors.c - counts the entries of /proc/self/fd. */
#include "observe/descriptors.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

int64_t esi_descriptors_count(void)
{
    /* Since Linux 6.2 the size of the folder is the count. */
    struct stat status;
    if (stat("/proc/self/fd", &status) == 0 && status.st_size > 0)
        return status.st_size;
    DIR *folder = opendir("/proc/self/fd");
    if (!folder)
        return errno == EMFILE ? sysconf(_SC_OPEN_MAX) : -1;
    int64_t count = -1; /* that of the folder does not count */
    for (const struct dirent *entry; (entry = readdir(folder));)
        count += entry->d_name[0] != '.';
    closedir(folder);
    return count;
}
