/* port/file_replace.h - replaces the contents of a file for es_file_write_all(), in a thread that may
 * block. */
#ifndef PORT_FILE_REPLACE_H
#define PORT_FILE_REPLACE_H

#include <stdbool.h>
#include <stddef.h>

/* Replaces the contents of the file at `path` in one step. Returns 0, or -1 and errno.
 *
 * If `path` is not a regular file, it is only opened for writing. `*stream` is then its non-blocking
 * descriptor, which belongs to the caller, and the caller writes the data to it. Otherwise `*stream` is
 * unchanged. */
int esi_file_replace(const char *path, const char *data, size_t size, int *stream);

/* Writes as much of `data` after the first `*done` bytes as `fd` accepts now, and adds the count to `*done`.
 * 0: all is written, and synced if `fd` supports that. -1 and errno; EAGAIN: `fd` accepts no more at the
 * moment. */
int esi_file_write_stream(int fd, const char *data, size_t size, size_t *done);

/* Is `name` that of a new file which esi_file_replace() writes, and then renames to `target`? Neither has a directory. */
bool esi_file_is_temporary_of(const char *name, const char *target);

#endif
