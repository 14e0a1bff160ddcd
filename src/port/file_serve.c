/* file_serve.c - opens and sends files for a server, without a thread if the kernel has them in its caches. */
#include "port/file_serve.h"

#include <engset/memory.h>
#include <engset/stream.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sendfile.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>
#include "platform/os.h"
#include "platform/valgrind.h"
#include "port/blocking.h"
#include "port/fd_limit.h"
#include "proc/node/status.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

/* O_NONBLOCK: a FIFO must not wait for a writer. */
enum { OPEN_FLAGS = O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK | O_NOFOLLOW, PROBE_BYTES = 256 << 10 };

struct lookup {
    int result; /* a descriptor, or an es_err */
    char directory[PATH_MAX], path[PATH_MAX];
};

static int lookup_open(const struct lookup *lookup)
{
    char directory[PATH_MAX], path[PATH_MAX];
    if (!realpath(lookup->directory, directory))
        return ES_EINVAL;
    const size_t length = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    if (!realpath(lookup->path, path) || strncmp(path, directory, length) != 0 || path[length] != '/')
        return ES_ENOTFOUND;
    const int fd = esi_os_open(path, OPEN_FLAGS, 0);
    if (fd >= 0)
        return fd;
    return errno == ENOENT || errno == EACCES || errno == ELOOP || errno == ENXIO ? ES_ENOTFOUND : ES_EOS;
}

static void lookup_run(void *block)
{
    struct lookup *lookup = block;
    lookup->result = lookup_open(lookup);
}

static void lookup_release(void *block)
{
    const struct lookup *lookup = block;
    if (lookup->result >= 0)
        esi_os_close(lookup->result);
}

static int file_open_in_thread(struct esi_process *self, const char *path, size_t directory_bytes)
{
    struct lookup *lookup = esi_job_new(self, sizeof *lookup, lookup_run, lookup_release);
    if (!lookup)
        return ES_ENOMEM;
    lookup->result = ES_ENOTFOUND;
    memcpy(lookup->directory, path, directory_bytes);
    memcpy(lookup->path, path, strlen(path) + 1);
    const es_err error = esi_job_do(self, ESI_JOB_FILE, lookup, ES_INFINITY);
    if (error != ES_OK)
        return error;
    const int result = lookup->result;
    lookup->result = ES_ENOTFOUND;
    esi_job_free(self, lookup);
    return result;
}

/* Fails if the path has a symbolic link, or needs the disk. */
static int file_open_cached(const char *path)
{
#ifdef RESOLVE_CACHED
    const struct open_how how = {.flags = OPEN_FLAGS, .resolve = RESOLVE_CACHED | RESOLVE_NO_SYMLINKS};
    if (!esi_valgrind_is_running())
        return (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
#endif
    (void)path;
    return -1;
}

/* A negative `fd` is returned as it is. */
static int file_own(struct esi_process *self, int fd)
{
    fd = esi_fd_spare_low_number(fd);
    const es_err error = fd >= 0 ? esi_own_fd(self, fd) : ES_OK;
    if (error == ES_OK)
        return fd;
    esi_os_close(fd);
    return error;
}

int esi_file_open_within(const char *path, size_t directory_bytes)
{
    esi_assert(strlen(path) < PATH_MAX);
    if (directory_bytes == 0) /* the path would begin at the root */
        return ES_EINVAL;
    struct esi_process *self = esi_enter();
    int fd = esi_node_is_simulated() ? -1 : file_open_cached(path);
    if (fd < 0)
        fd = file_open_in_thread(self, path, directory_bytes);
    fd = file_own(self, fd);
    esi_leave();
    return fd;
}

int esi_file_share(int fd, es_pid pid)
{
    struct esi_process *self = esi_enter();
    const int copy = file_own(self, esi_os_duplicate(fd));
    esi_leave();
    if (copy < 0 || es_fd_give(copy, pid) == ES_OK)
        return copy;
    es_close(copy);
    return ES_ENOPROC;
}

static bool file_has_cached(int file, int64_t offset)
{
    char byte;
    return preadv2(file, &(struct iovec){&byte, 1}, 1, offset, RWF_NOWAIT) == 1;
}

/* The cache is only sampled, since cachestat() and mincore() need write access to the file. If a page between two
 * samples is missing, the watchdog moves the scheduler to another thread, as for any system call of a process.
 *
 * sendfile() has no MSG_NOSIGNAL. Worker threads block SIGPIPE, but the thread of a foreign loop may not. */
size_t esi_file_send(int socket, int file, int64_t offset, size_t size)
{
    if (esi_node_is_simulated() || esi_node_is_driven() || !file_has_cached(file, offset))
        return 0;
    size_t cached = 0;
    while (cached < size) {
        const size_t end = MIN(cached + PROBE_BYTES, size);
        if (!file_has_cached(file, offset + (int64_t)end - 1))
            break;
        cached = end;
    }
    const ssize_t count = sendfile(socket, file, &(off_t){offset}, cached);
    return count > 0 ? (size_t)count : 0;
}
