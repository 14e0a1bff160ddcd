/* backtrace/named_copy.c - keeps the temporary directory with this OS process's copies of modules.
 *
 * The OS process holds a flock() on its directory. A directory without a lock is stale. systemd-tmpfiles
 * follows the same rule. */
#include "backtrace/named_copy.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PREFIX "engset-modules."

enum { ATTEMPTS = 3 };

static char directory[160];
static int directory_fd = -1;
static pid_t owner; /* a child of fork() leaves the directory alone */

/* Returns -1 if the directory is in use, was removed, or is not a private one of this user. */
static int directory_lock(int parent, const char *name)
{
    struct stat about;
    const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &about) == 0 && about.st_nlink > 0 &&
                   about.st_uid == geteuid() && !(about.st_mode & (S_IRWXG | S_IRWXO))))
        return fd;
    close(fd);
    return -1;
}

/* `fd` has the lock, and is closed. */
static void directory_remove(int parent, const char *name, int fd)
{
    DIR *list = fdopendir(fd);
    if (!list) {
        close(fd);
        return;
    }
    for (const struct dirent *entry; (entry = readdir(list));)
        (void)unlinkat(dirfd(list), entry->d_name, 0); /* fails for . and .. */
    (void)unlinkat(parent, name, AT_REMOVEDIR);        /* the next OS process tries again */
    closedir(list);
}

static void directory_remove_stale(const char *parent)
{
    DIR *list = opendir(parent);
    if (!list)
        return;
    for (const struct dirent *entry; (entry = readdir(list));) {
        const bool matches = strncmp(entry->d_name, PREFIX, strlen(PREFIX)) == 0 &&
                             strlen(entry->d_name) == strlen(PREFIX "XXXXXX");
        const int fd = matches ? directory_lock(dirfd(list), entry->d_name) : -1;
        if (fd >= 0)
            directory_remove(dirfd(list), entry->d_name, fd);
    }
    closedir(list);
}

/* By its path: the program may have closed the descriptor, and its number may be that of another directory. */
__attribute__((destructor)) static void directory_fini(void)
{
    if (!owner || owner != getpid() || flock(directory_fd, LOCK_UN) != 0)
        return;
    const int fd = directory_lock(AT_FDCWD, directory);
    if (fd >= 0)
        directory_remove(AT_FDCWD, directory, fd);
}

static bool directory_make(const char *parent)
{
    struct statvfs about;
    if (!parent || *parent != '/' || statvfs(parent, &about) != 0 || about.f_flag & ST_NOEXEC)
        return false;
    directory_remove_stale(parent);
    /* Until it is locked, another OS process may take the new directory for a stale one. */
    for (int i = 0; i < ATTEMPTS && directory_fd < 0; i++)
        if (snprintf(directory, sizeof directory, "%s/" PREFIX "XXXXXX", parent) < (int)sizeof directory &&
            mkdtemp(directory))
            directory_fd = directory_lock(AT_FDCWD, directory);
    owner = getpid();
    return directory_fd >= 0;
}

/* A cleaner that ignores the lock may have removed the directory. */
static void directory_forget_removed(void)
{
    struct stat about;
    if (directory_fd < 0 || fstat(directory_fd, &about) != 0 || !S_ISDIR(about.st_mode) ||
        (about.st_nlink > 0 && access(directory, F_OK) == 0))
        return;
    close(directory_fd);
    directory_fd = -1;
}

static bool named_copy_write(int from, const char *name)
{
    struct stat about;
    off_t done = 0;
    const int to = fstat(from, &about) == 0
                       ? openat(directory_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR)
                       : -1;
    if (to < 0)
        return false;
    while (done < about.st_size && sendfile(to, from, &done, (size_t)(about.st_size - done)) > 0) {
    }
    return close(to) == 0 && done == about.st_size;
}

/* A security module may forbid what the mount allows. */
static bool named_copy_may_run(int fd)
{
    void *page = mmap(NULL, 1, PROT_READ | PROT_EXEC, MAP_PRIVATE, fd, 0);
    return page != MAP_FAILED && munmap(page, 1) == 0;
}

int esi_named_copy_open(int fd, int number, const char *name, char path[static ESI_NAMED_COPY_PATH_BYTES])
{
    char file[ESI_NAMED_COPY_PATH_BYTES - sizeof directory];
    const char *chosen = secure_getenv("TMPDIR");
    *path = '\0';
    directory_forget_removed();
    if (directory_fd < 0 &&
        !(chosen && *chosen ? directory_make(chosen) : directory_make("/tmp") || directory_make("/var/tmp")))
        return -1;
    snprintf(file, sizeof file, "%d-%.80s", number, name);
    const int copy = named_copy_write(fd, file) ? openat(directory_fd, file, O_RDONLY | O_CLOEXEC) : -1;
    if (copy >= 0 && named_copy_may_run(copy)) {
        snprintf(path, ESI_NAMED_COPY_PATH_BYTES, "%s/%s", directory, file);
        return copy;
    }
    if (copy >= 0)
        close(copy);
    (void)unlinkat(directory_fd, file, 0); /* it may not exist */
    return -1;
}
