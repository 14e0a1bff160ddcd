/* engset/file.h - regular files. A call blocks only the process that makes it.
 *
 * Data that the kernel has in memory are read at once. Where the kernel would have to wait for a disk,
 * another thread does the work. The functions read and write the whole number of bytes: they continue after
 * short reads and writes. Paths are bytes, as the system has them. Use engset/stream.h for pipes, sockets
 * and terminals. On NFS and FUSE, opening a file may block the scheduler as a plain open(2) does.
 *
 * Functions that return a number or an es_err fail with ES_ENOTFOUND (no such file), ES_EEXIST, ES_ENOMEM,
 * ES_ECLOSED (the descriptor is not open), ES_EINVAL (also for a negative offset) or ES_EOS, with the cause
 * in errno. es_last_detail() gives the path and the cause. If a process ends during a write, each part of at
 * most 1 MiB is written completely or not at all.
 *
 * In a simulated world written data stay in memory, as a layer over the real files, and disappear with the
 * world. Direct system calls (lseek(2) ...) do not know the descriptors that es_file_open() returns there.
 * All functions: process only. Source: OTP file. */
#ifndef ENGSET_FILE_H
#define ENGSET_FILE_H

#include <fcntl.h>
#include <engset/proc.h>

ES_BEGIN_DECLS

/* Opens `path` with the flags of open(2) (O_RDONLY, O_WRONLY | O_CREAT ...; O_CLOEXEC, O_NOCTTY and
 * O_NONBLOCK are added) and the permissions `mode` for a new file. Returns the descriptor. This process owns
 * it; es_close() closes it. */
ES_API int64_t es_file_open(const char *path, int flags, int mode);

/* Reads `size` bytes from the current position, or from `offset`. Returns the number of bytes, which is less
 * than `size` only at the end of the file, or if a terminal, pipe or device has no more for now. */
ES_API int64_t es_file_read(int fd, void *buffer, size_t size);
ES_API int64_t es_file_pread(int fd, void *buffer, size_t size, int64_t offset);

/* Writes all `size` bytes at the current position, or at `offset`, and returns `size`. After an error a part
 * may be written. es_file_pwrite() returns ES_EINVAL for a file that was opened with O_APPEND. */
ES_API int64_t es_file_write(int fd, const void *data, size_t size);
ES_API int64_t es_file_pwrite(int fd, const void *data, size_t size, int64_t offset);

/* Waits until all written data are on the disk. */
ES_API es_err es_file_sync(int fd);

/* What a path names. */
typedef enum es_file_kind { ES_FILE_REGULAR = 1, ES_FILE_DIRECTORY, ES_FILE_OTHER } es_file_kind;

/* The properties of a file. */
typedef struct es_file_info {
    es_file_kind kind;
    int mode; /* permissions, as chmod(2) has them */
    int64_t size_bytes;
    int64_t modified_ns; /* since 1970, UTC */
    ESI_RESERVED(64);
} es_file_info;

/* Describes the file at `path`. It follows symbolic links. */
ES_API ES_CHECKED es_err es_file_stat(const char *path, es_file_info *out);

/* Renames a file. It replaces a file that exists at `to`, in one step. */
ES_API ES_CHECKED es_err es_file_rename(const char *from, const char *to);

/* Removes a file, or an empty directory. */
ES_API es_err es_file_remove(const char *path);

/* Makes a directory. */
ES_API es_err es_file_make_directory(const char *path, int mode);

/* Lists the names in a directory, without . and .., in no particular order: a list of binaries that this
 * process owns until es_drop(). Without memory for the list the process ends with system_limit. */
ES_API ES_CHECKED es_err es_file_list_directory(const char *path, es_term *out);

/* Reads the whole file as a binary, which this process owns until es_drop(). Sending the binary does not copy
 * it. Without memory for the term the process ends with system_limit. */
ES_API ES_CHECKED es_err es_file_read_all(const char *path, es_term *out);

/* Replaces the contents of `path` by `data`, or creates the file. Also after a crash of the machine, the file
 * has either all of the new bytes or its old contents. The function writes a new file in the same directory,
 * syncs it and renames it. If the disk fails after the rename, the function returns an error, although the
 * new file is in place; after a crash the old one may be back.
 *
 * If `path` is a symbolic link, the link stays and its target is replaced. The new file gets the permissions,
 * owner, group and extended attributes of the old one, as far as this user may set them. If the owner or
 * group cannot be kept, the file is still replaced, without the permission bits that would give other users
 * more rights. Other hard links keep the old contents. A file that did not exist gets the mode 0666 less the
 * umask.
 *
 * If `path` is not a regular file (a device, a FIFO, /proc, /sys), the function writes into it, and this
 * process waits if that is slow. If the process ends during such a write, a part of the bytes may be written.
 *   ES_EOS  errno gives the cause: ENXIO a FIFO without a reader, EOPNOTSUPP a socket, EISDIR a directory,
 *           EBUSY a mount point, as /etc/hosts is in a container */
ES_API ES_CHECKED es_err es_file_write_all(const char *path, es_bin data);

#if !defined(__cplusplus) && !defined(ESI_RUNTIME)
#define es_file_open(...) ESI_FD(es_file_open(__VA_ARGS__))
#endif

ES_END_DECLS
#endif
