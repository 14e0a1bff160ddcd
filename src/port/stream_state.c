/* stream_state.c - what a stream keeps from one call to the next, and the packets in the data that was read
 * ahead.
 *
 * That data is in a buffer, one a descriptor. The buffer exists only while it holds data. It grows with the
 * data that arrives, not with the length that a header announces. */
#include "port/stream.h"

#include <errno.h>
#include <string.h>
#include "base/alloc.h"
#include "platform/os.h"
#include "port/nonblocking.h"
#include "port/terminal.h"

enum { READ_AT_ONCE = 4096 };

struct esi_stream *esi_stream_of(struct esi_descriptor *d)
{
    struct esi_stream *s = atomic_load_explicit(&d->stream, memory_order_relaxed);
    if (s)
        return s;
    s = esi_alloc_zeroed(1, sizeof *s);
    if (!s)
        return NULL;
    s->packet_max = ESI_PACKET_MAX_DEFAULT;
    struct stat file;
    if (d->tracking != ESI_TRACKED && fstat(d->fd, &file) == 0) {
        s->device = file.st_dev;
        s->inode = file.st_ino;
    }
    /* relaxed: a thread that sees the pointer takes the lock before it uses the data. */
    atomic_store_explicit(&d->stream, s, memory_order_relaxed);
    return s;
}

void esi_stream_free(struct esi_descriptor *d)
{
    struct esi_stream *s = atomic_load_explicit(&d->stream, memory_order_relaxed);
    struct stat now;
    if (!s)
        return;
    atomic_store_explicit(&d->stream, NULL, memory_order_relaxed);
    if (s->path && esi_os_lstat(s->path, &now) == 0 && now.st_dev == s->device && now.st_ino == s->inode)
        (void)esi_os_unlink(s->path); /* if this fails, the next listener removes the stale file */
    esi_free(s->path);
    esi_free(s->bytes);
    esi_free(s);
}

void esi_stream_ready(struct esi_descriptor *d)
{
    pthread_mutex_lock(&d->lock);
    struct esi_stream *s = atomic_load_explicit(&d->stream, memory_order_relaxed);
    /* A duplicate of a closed descriptor still causes events. */
    if (s && s->receive && atomic_load_explicit(&d->tracking, memory_order_relaxed) == ESI_TRACKED)
        s->receive(d, s);
    pthread_mutex_unlock(&d->lock);
}

/* ---------------------------------------------------------------- reading ahead */

ssize_t esi_stream_read_now(struct esi_descriptor *d, void *buffer, size_t size)
{
    const uint8_t kind = atomic_load_explicit(&d->kind, memory_order_relaxed);
    ssize_t count;
    do {
        if (kind == ESI_FD_PIPE)
            count = esi_os_read(d->fd, buffer, size);
        else if (kind == ESI_FD_ADOPTED_PIPE)
            count = esi_nonblocking_transfer(d->fd, false, &(struct iovec){buffer, size}, 1);
        else if (kind == ESI_FD_ADOPTED_TERMINAL)
            count = esi_terminal_read(d->fd, buffer, size);
        else
            count = esi_os_recv(d->fd, buffer, size, MSG_DONTWAIT);
    } while (count < 0 && *es_errno() == EINTR);
    return count;
}

void esi_packet_drop(struct esi_stream *s, size_t size)
{
    s->start += size;
    if (s->start < s->end)
        return;
    esi_free(s->bytes);
    s->bytes = NULL;
    s->start = s->end = s->room = 0;
}

/* Makes room for READ_AT_ONCE bytes, or for `missing` bytes if that is more, but at most doubles the
 * buffer. */
static bool stream_state_make_room(struct esi_stream *s, size_t missing)
{
    size_t there = s->end - s->start, wanted = missing > READ_AT_ONCE ? missing : READ_AT_ONCE;
    size_t most = there > 2 * READ_AT_ONCE ? there : 2 * READ_AT_ONCE;
    if (wanted > most)
        wanted = most;
    if (s->room - s->end >= wanted)
        return true;
    if (s->room >= there + wanted && s->start > 0) {
        memmove(s->bytes, s->bytes + s->start, there);
    } else {
        char *bytes = esi_alloc(there + wanted);
        if (!bytes)
            return false;
        if (there)
            memcpy(bytes, s->bytes + s->start, there);
        esi_free(s->bytes);
        s->bytes = bytes;
        s->room = there + wanted;
    }
    s->start = 0;
    s->end = there;
    return true;
}

ssize_t esi_packet_read(struct esi_descriptor *d, struct esi_stream *s, size_t missing)
{
    if (!stream_state_make_room(s, missing)) {
        *es_errno() = ENOMEM;
        return -1;
    }
    ssize_t count = esi_stream_read_now(d, s->bytes + s->end, s->room - s->end);
    int code = *es_errno();
    if (count > 0)
        s->end += (size_t)count;
    else
        esi_packet_drop(s, 0); /* an idle connection has no buffer */
    *es_errno() = code;
    return count;
}

/* ---------------------------------------------------------------- finding packets */

static es_err stream_state_find_line(const struct esi_stream *s, struct esi_packet *out, size_t *missing)
{
    const char *data = s->bytes + s->start;
    size_t there = s->end - s->start;
    const char *feed = there ? memchr(data, '\n', there) : NULL;
    *missing = 1;
    *out = (struct esi_packet){data, feed ? (size_t)(feed - data) + 1 : there,
                               feed ? (size_t)(feed - data) + 1 : there};
    if (out->size > s->packet_max)
        return ES_ERANGE;
    return feed ? ES_OK : ES_ENOTFOUND;
}

es_err esi_packet_find(const struct esi_stream *s, struct esi_packet *out, size_t *missing)
{
    if (s->packet == ES_PACKET_LINE)
        return stream_state_find_line(s, out, missing);
    size_t header = esi_packet_header_size(s->packet), there = s->end - s->start, size = 0;
    const uint8_t *data = (const uint8_t *)s->bytes + s->start;
    *missing = header > there ? header - there : 0;
    if (*missing)
        return ES_ENOTFOUND;
    for (size_t i = 0; i < header; i++)
        size = size << 8 | data[i];
    if (size > s->packet_max)
        return ES_ERANGE;
    *out = (struct esi_packet){(const char *)data + header, size, header + size};
    *missing = out->whole > there ? out->whole - there : 0;
    return *missing ? ES_ENOTFOUND : ES_OK;
}
