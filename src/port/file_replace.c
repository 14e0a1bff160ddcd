/* file_replace.c - replaces the contents of a file for es_file_write_all().
 *
 * The data is written to a new file in the same directory, which is synced and renamed over the old one.
 * rename(2) would also replace a symbolic link, a device or a FIFO. So a symbolic link is followed first, and
 * a device or a FIFO is written to. A simulated world has real links, which are followed in the same way, but
 * no owners and attributes. */
#include "port/file_replace.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>
#include "base/alloc.h"
#include "platform/os.h"
#include "platform/random.h"

static bool write_from(int fd, const char *data, size_t size, size_t *done)
{
    while (*done < size) {
        ssize_t count = esi_os_write(fd, data + *done, size - *done);
        if (count < 0 && errno != EINTR)
            return false;
        if (count > 0)
            *done += (size_t)count;
    }
    return true;
}

int esi_file_write_stream(int fd, const char *data, size_t size, size_t *done)
{
    return write_from(fd, data, size, done) && (esi_os_fsync(fd) == 0 || errno == EINVAL) ? 0 : -1;
}

static int close_after(int fd, bool is_good)
{
    int code = errno;
    esi_os_close(fd);
    errno = code;
    return is_good ? 0 : -1;
}

/* O_NONBLOCK: open() fails at once with ENXIO for a FIFO without a reader, and a full FIFO does not block a
 * thread. */
static int open_in_place(const char *path, int *stream)
{
    int fd = esi_os_open(path, O_WRONLY | O_TRUNC | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    *stream = fd;
    return 0;
}

/* ---------------------------------------------------------------- links */

enum place { END, FURTHER, IN_PLACE, NOWHERE };

/* Is `fd` in a file system of the kernel (/proc, /sys)? Its files cannot be replaced, and its directories
 * accept no new files. */
static bool is_kernels(int fd)
{
    static const long systems[] = {PROC_SUPER_MAGIC,    SYSFS_MAGIC,   CGROUP_SUPER_MAGIC,
                                   CGROUP2_SUPER_MAGIC, DEBUGFS_MAGIC, TRACEFS_MAGIC};
    struct statfs system;
    bool is_one = false;
    for (size_t i = 0; fstatfs(fd, &system) == 0 && i < sizeof systems / sizeof *systems; i++)
        is_one |= (long)system.f_type == systems[i];
    return is_one;
}

/* Opens the directory of `path`. `*name` is the file's name in it. */
static int open_directory_of(const char *path, const char **name)
{
    char directory[PATH_MAX];
    const char *slash = strrchr(path, '/');
    *name = slash ? slash + 1 : path;
    snprintf(directory, sizeof directory, "%.*s", slash ? (int)(slash - path) + 1 : 1, slash ? path : ".");
    return open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

/* In a directory like /tmp, any user can create a link to make others write where that user may not. In such
 * a directory the kernel follows only links that belong to the caller or to the directory's owner
 * (fs.protected_symlinks). This function applies the same rule. */
static bool may_follow(int directory, const char *name)
{
    struct stat folder, link;
    if (fstat(directory, &folder) != 0 || fstatat(directory, name, &link, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    errno = EACCES;
    bool is_shared = (folder.st_mode & S_ISVTX) && (folder.st_mode & S_IWOTH);
    return !is_shared || link.st_uid == geteuid() || link.st_uid == folder.st_uid;
}

/* Replaces the link `path` by its target, which need not exist. */
static enum place follow(char path[PATH_MAX])
{
    char target[PATH_MAX];
    const char *name;
    int directory = open_directory_of(path, &name);
    if (directory < 0)
        return NOWHERE;
    enum place result = NOWHERE;
    ssize_t length = may_follow(directory, name) ? readlinkat(directory, name, target, sizeof target) : -1;
    size_t kept = length > 0 && target[0] != '/' ? (size_t)(name - path) : 0;
    if (length >= 0 && is_kernels(directory)) {
        /* /dev/stdout leads to /proc/self/fd/1. The text of that link is not a path, or is the path of an
         * open file. */
        result = IN_PLACE;
    } else if (length >= 0 && kept + (size_t)length >= PATH_MAX) {
        errno = ENAMETOOLONG;
    } else if (length >= 0) {
        memcpy(path + kept, target, (size_t)length);
        path[kept + (size_t)length] = 0;
        result = FURTHER;
    }
    close_after(directory, false);
    return result;
}

static enum place look_at_end(const char *path)
{
    const char *name;
    int directory = esi_platform_is_sim() ? -1 : open_directory_of(path, &name);
    enum place result = directory >= 0 && is_kernels(directory) ? IN_PLACE : END;
    if (directory >= 0)
        close(directory);
    return result;
}

/* Follows all links. `*old` describes the file at the end; its mode is 0 if there is none. */
static enum place find_end(char path[PATH_MAX], struct stat *old)
{
    enum { LINKS_MOST = 40 }; /* the limit of the kernel */
    for (int i = 0; i < LINKS_MOST; i++) {
        *old = (struct stat){.st_mode = 0};
        if (esi_os_lstat(path, old) != 0)
            return errno == ENOENT ? END : NOWHERE;
        if (!S_ISLNK(old->st_mode))
            return look_at_end(path);
        enum place step = follow(path);
        if (step != FURTHER)
            return step;
    }
    errno = ELOOP;
    return NOWHERE;
}

/* ---------------------------------------------------------------- owner, permissions, attributes */

/* Copies the extended attributes. Skips those that cannot be set, since some file systems do not support them
 * and some users may not set them. False: no memory. */
static bool copy_attributes(const char *from, int to)
{
    ssize_t size = llistxattr(from, NULL, 0);
    char *names = size > 0 ? esi_alloc((size_t)size + XATTR_SIZE_MAX) : NULL;
    if (size > 0 && !names)
        return false;
    size = names ? llistxattr(from, names, (size_t)size) : 0;
    bool has_list = false;
    for (const char *name = names; size > 0 && name < names + size; name += strlen(name) + 1) {
        char *value = names + size;
        ssize_t length = lgetxattr(from, name, value, XATTR_SIZE_MAX);
        if (length >= 0)
            /* a failure skips the attribute, see above */
            (void)fsetxattr(to, name, value, (size_t)length, 0);
        has_list |= strcmp(name, "system.posix_acl_access") == 0;
    }
    /* a new file may get a default ACL from its directory */
    if (!has_list)
        (void)fremovexattr(to, "system.posix_acl_access"); /* fails where there is none */
    esi_free(names);
    return true;
}

/* The permissions for the new file. If its owner or group differs from the old file, no user gets more rights
 * than before. */
static mode_t safe_mode(const struct stat *old, const struct stat *now)
{
    mode_t mode = old->st_mode & 07777;
    if (now->st_uid != old->st_uid)
        mode &= ~(mode_t)S_ISUID;
    if (now->st_gid != old->st_gid)
        mode &= ~(mode_t)(S_ISGID | S_IRWXG) | (mode & S_IRWXO) << 3;
    return mode;
}

static bool take_after(int fd, const char *path, const struct stat *old)
{
    struct stat now;
    if (esi_platform_is_sim())
        return esi_os_fchmod(fd, old->st_mode & 07777) == 0;
    if (fchown(fd, old->st_uid, old->st_gid) != 0 && fchown(fd, (uid_t)-1, old->st_gid) != 0)
        errno = 0; /* the file then belongs to the calling user */
    if (fstat(fd, &now) != 0 || !copy_attributes(path, fd))
        return false;
    return fchmod(fd, safe_mode(old, &now)) == 0 || errno == EPERM || errno == EOPNOTSUPP;
}

/* ---------------------------------------------------------------- replacing */

/* Creates a new file in the directory of `path` and writes its name to `other`. If it replaces a file, no
 * other user may open it before it has the old permissions. Otherwise the umask applies, as for any new
 * file. */
static int open_beside(const char *path, char other[PATH_MAX], bool is_there)
{
    enum { TRIES = 100 };
    const char *slash = strrchr(path, '/');
    int folder = slash ? (int)(slash - path) + 1 : 0;
    bool is_short = false;
    for (int tries = 0; tries < TRIES; tries++) {
        uint32_t random;
        esi_random_bytes(&random, sizeof random);
        int length = is_short ? snprintf(other, PATH_MAX, "%.*s%08x.tmp", folder, path, random)
                              : snprintf(other, PATH_MAX, "%s.%08x.tmp", path, random);
        errno = ENAMETOOLONG;
        int fd = length < PATH_MAX ? esi_os_open(other, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOCTTY,
                                                 is_there ? 0600 : 0666)
                                   : -1;
        if (fd < 0 && errno == ENAMETOOLONG && !is_short)
            is_short = true;
        else if (fd >= 0 || errno != EEXIST)
            return fd;
    }
    return -1;
}

bool esi_file_is_temporary_of(const char *name, const char *target)
{
    enum { DIGITS = 8 };
    const size_t length = strlen(target);
    if (strncmp(name, target, length) != 0 || name[length] != '.')
        return false;
    const char *digits = name + length + 1;
    return strspn(digits, "0123456789abcdef") == DIGITS && strcmp(digits + DIGITS, ".tmp") == 0;
}

/* Syncs the directory, so that the new name is on the disk, too. Also returns 0 if this is impossible: in
 * some file systems, and in a directory that this user may not read. */
static int sync_directory(char *path)
{
    char *slash = strrchr(path, '/');
    if (slash)
        slash[slash == path] = 0;
    int fd = esi_os_open(slash ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (fd < 0)
        return errno == EACCES ? 0 : -1;
    return close_after(fd, esi_os_fsync(fd) == 0 || errno == EINVAL || errno == EBADF);
}

static int file_replace_replace(char path[PATH_MAX], const struct stat *old, const char *data, size_t size)
{
    char other[PATH_MAX];
    size_t done = 0;
    int fd = open_beside(path, other, old->st_mode != 0);
    if (fd < 0)
        return -1;
    bool is_good = (!old->st_mode || take_after(fd, path, old)) && write_from(fd, data, size, &done) &&
                   esi_os_fsync(fd) == 0;
    if (close_after(fd, is_good) == 0 && esi_os_rename(other, path) == 0)
        return sync_directory(path);
    int code = errno;
    (void)esi_os_unlink(other); /* the error before this one is reported */
    errno = code;
    return -1;
}

int esi_file_replace(const char *given, const char *data, size_t size, int *stream)
{
    char path[PATH_MAX];
    struct stat old;
    if (strlen(given) >= sizeof path) {
        errno = ENAMETOOLONG;
        return -1;
    }
    strcpy(path, given);
    bool is_there = esi_os_stat(given, &old) == 0;
    if (!is_there && errno != ENOENT)
        return -1;
    if (is_there && S_ISSOCK(old.st_mode)) {
        errno = EOPNOTSUPP;
        return -1;
    }
    if (is_there && !S_ISREG(old.st_mode))
        return open_in_place(given, stream);
    switch (find_end(path, &old)) {
    case END:
        return file_replace_replace(path, &old, data, size);
    case IN_PLACE:
        return open_in_place(given, stream);
    default:
        return -1;
    }
}
