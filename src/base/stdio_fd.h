/* base/stdio_fd.h - finds the descriptor that fclose() will close. */
#ifndef BASE_STDIO_FD_H
#define BASE_STDIO_FD_H

#include <errno.h>
#include <stdio.h>

/* Returns the descriptor of `file`, or -1, and leaves errno unchanged. Do not read `_fileno` of an unknown stream:
 * open_memstream() does not initialise it. Any thread. */
static inline int esi_stdio_fd(FILE *file)
{
    const int before = errno;
    const int fd = fileno_unlocked(file);
    errno = before;
    return fd;
}

#endif
