/* platform/os.c - the functions of os.h that are more than one system call. */
#include "platform/os.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>

void esi_os_keep_standard(void)
{
    int error_before = errno;
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) >= 0)
            continue;
        int null = open("/dev/null", O_RDWR); /* gets the lowest number that is free */
        /* in a chroot without /dev: a write there still fails with EBADF */
        if (null < 0)
            null = open("/", O_PATH);
        if (null > STDERR_FILENO)
            close(null);
    }
    errno = error_before;
}

int64_t esi_os_names(const char *path, FILE *out)
{
    if (esi_platform_is_sim())
        return esi_sim_names(path, out);
    int64_t count = 0;
    DIR *folder = opendir(path);
    if (!folder)
        return -1;
    for (struct dirent *entry; (errno = 0, entry = readdir(folder));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        size_t size = strlen(entry->d_name) + 1;
        if (fwrite(entry->d_name, 1, size, out) != size)
            break;
        count++;
    }
    int code = errno;
    closedir(folder);
    errno = code;
    return code ? -1 : count;
}
