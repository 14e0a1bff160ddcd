/* base/memstream.c - a growing buffer behind fopencookie(). */
#include "base/memstream.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct memstream {
    char *bytes; /* has `capacity` bytes and one for the 0; NULL: a write has failed */
    size_t length, capacity;
    char **out_text;
    size_t *out_size;
};

ssize_t esi_memstream_write(void *cookie, const char *bytes, size_t length)
{
    struct memstream *stream = cookie;
    if (stream->bytes && length > stream->capacity - stream->length) {
        stream->capacity += stream->capacity / 2 + length;
        char *larger = realloc(stream->bytes, stream->capacity + 1);
        if (!larger)
            free(stream->bytes);
        stream->bytes = larger;
    }
    if (!stream->bytes) {
        errno = ENOMEM;
        return 0;
    }
    memcpy(stream->bytes + stream->length, bytes, length);
    stream->length += length;
    return (ssize_t)length;
}

static int memstream_seek(void *cookie, off64_t *offset, int whence)
{
    struct memstream *stream = cookie;
    if (*offset != 0) {
        errno = EINVAL;
        return -1;
    }
    if (whence == SEEK_SET)
        stream->length = 0;
    *offset = (off64_t)stream->length;
    return 0;
}

static int memstream_close(void *cookie)
{
    const struct memstream stream = *(struct memstream *)cookie;
    free(cookie);
    if (!stream.bytes) {
        errno = ENOMEM;
        return EOF;
    }
    stream.bytes[stream.length] = '\0';
    *stream.out_text = stream.bytes;
    *stream.out_size = stream.length;
    return 0;
}

FILE *esi_memstream_open(char **text, size_t *size)
{
    const cookie_io_functions_t functions = {
        .write = esi_memstream_write, .seek = memstream_seek, .close = memstream_close};
    *text = NULL;
    *size = 0;
    struct memstream *stream = malloc(sizeof *stream);
    if (!stream)
        return NULL;
    *stream = (struct memstream){.bytes = malloc(1), .out_text = text, .out_size = size};
    FILE *file = stream->bytes ? fopencookie(stream, "w", functions) : NULL;
    if (!file) {
        free(stream->bytes);
        free(stream);
    }
    return file;
}
