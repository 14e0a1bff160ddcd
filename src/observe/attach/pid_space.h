/* observe/attach/pid_space.h - tells a watcher whether a node's OS pid is valid where the watcher runs. */
#ifndef OBSERVE_ATTACH_PID_SPACE_H
#define OBSERVE_ATTACH_PID_SPACE_H

#include <fcntl.h>
#include <stdbool.h>
#include <unistd.h>

enum { ESI_PID_SPACE_BYTES = 64 };

/* Writes a string that identifies this boot of the kernel, and the caller's pid namespace. False: /proc does
 * not have them. */
static inline bool esi_pid_space_read(char out[ESI_PID_SPACE_BYTES])
{
    enum { UUID_BYTES = 36 };
    const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const bool has_boot = read(fd, out, UUID_BYTES) == UUID_BYTES;
    close(fd);
    const ssize_t length =
        readlink("/proc/thread-self/ns/pid", out + UUID_BYTES, ESI_PID_SPACE_BYTES - UUID_BYTES - 1);
    if (!has_boot || length < 0)
        return false;
    out[UUID_BYTES + length] = '\0';
    return true;
}

#endif
