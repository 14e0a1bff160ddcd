/* inherit.c - takes over descriptors from another OS process, and leaves them to one. */
#include "port/inherit.h"

#include <fcntl.h>
#include "base/alloc.h"
#include "port/stream.h"

/* Returns -1 if `fd` is not a socket. */
static int inherit_option(int fd, int name)
{
    int value;
    socklen_t size = sizeof value;
    return getsockopt(fd, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
}

static enum esi_descriptor_kind inherit_kind(int fd)
{
    struct stat file;
    if (!(fcntl(fd, F_GETFL) & O_NONBLOCK))
        return ESI_FD_FOREIGN;
    if (inherit_option(fd, SO_TYPE) != SOCK_STREAM)
        return fstat(fd, &file) == 0 && S_ISFIFO(file.st_mode) ? ESI_FD_PIPE : ESI_FD_FOREIGN;
    if (inherit_option(fd, SO_ACCEPTCONN) > 0)
        return ESI_FD_LISTENER;
    return inherit_option(fd, SO_DOMAIN) == AF_UNIX ? ESI_FD_UNIX : ESI_FD_TCP;
}

int64_t esi_inherit_duplicate(struct esi_process *self, int fd, const char *call)
{
    const int copy = fcntl(fd, F_DUPFD_CLOEXEC, 3);
    if (copy < 0)
        return esi_fd_refused(self, call, *es_errno());
    const enum esi_descriptor_kind kind = inherit_kind(copy);
    const es_err error = esi_descriptor_open(self, copy, kind, call);
    return error == ES_OK ? copy : error;
}

bool esi_inherit_holds_address(int fd)
{
    return inherit_option(fd, SO_ACCEPTCONN) > 0 || inherit_option(fd, SO_TYPE) == SOCK_DGRAM;
}

void esi_inherit_keep_path(int fd)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    struct esi_stream *stream = d->stream;
    if (stream) {
        esi_free(stream->path);
        stream->path = NULL;
    }
    pthread_mutex_unlock(&d->lock);
}
