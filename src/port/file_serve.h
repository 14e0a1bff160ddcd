/* port/file_serve.h - opens and sends files for a server. Call from: a process, outside the runtime. */
#ifndef PORT_FILE_SERVE_H
#define PORT_FILE_SERVE_H

#include <engset/term.h>

/* Opens `path` for reading, and returns a descriptor that the caller owns. `path` is shorter than PATH_MAX. Its first
 * `directory_bytes` name a directory, and the rest has no "..". A local user who replaces a subdirectory with a
 * symbolic link at that moment can lead the call out of the directory.
 *   ES_ENOTFOUND  the file is missing or unreadable, or a symbolic link leads out of the directory
 *   ES_EINVAL     the directory is missing
 *   ES_EOS, ES_ENOMEM */
ES_API int esi_file_open_within(const char *path, size_t directory_bytes);

/* Gives a duplicate of `fd` to `pid`, as by es_fd_give(), and returns it. Negative: that has failed. */
ES_API int esi_file_share(int fd, es_pid pid);

/* Sends up to `size` bytes of `file` to a nonblocking socket without copying them, and returns their number. It
 * returns 0 after an error, and if they are not in the page cache: the caller then reads and writes them. */
size_t esi_file_send(int socket, int file, int64_t offset, size_t size);

#endif
