/* base/memstream.h - a stream that writes to memory, and reports when memory runs out.
 *
 * glibc's open_memstream() does not: it loses the bytes, and ferror() and fclose() both return 0. */
#ifndef BASE_MEMSTREAM_H
#define BASE_MEMSTREAM_H

#include <stdio.h>

/* Opens a stream for writing; NULL: no memory. rewind() empties it.
 *
 * fclose() sets `*text`, which ends with a 0 and which the caller frees with free(), and `*size`, which does
 * not count the 0. If any byte was lost, fclose() fails with ENOMEM, and `*text` is NULL. Any thread. */
FILE *esi_memstream_open(char **text, size_t *size);

/* The function `write` of such a stream, by which it can be recognised. */
ssize_t esi_memstream_write(void *cookie, const char *bytes, size_t length);

#endif
