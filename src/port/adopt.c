/* adopt.c - finds out what kind of descriptor the program has opened itself. */
#include "port/adopt.h"

#include <fcntl.h>
#include "port/pause.h"
#include "port/stream.h"
#include "port/terminal.h"
#include "proc/process/fd_claim.h"

/* -1 and errno: `fd` is not a socket. */
static int adopt_option(int fd, int name)
{
    int value;
    socklen_t size = sizeof value;
    return getsockopt(fd, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
}

bool esi_is_listening(int fd)
{
    return adopt_option(fd, SO_ACCEPTCONN) > 0 && adopt_option(fd, SO_TYPE) == SOCK_STREAM;
}

/* ESI_FD_FOREIGN: it is no stream. So is the real descriptor that holds the number of a simulated one. */
static enum esi_descriptor_kind adopt_stream_kind(int fd)
{
    struct stat file;
    const int type = adopt_option(fd, SO_TYPE);
    if (type >= 0)
        return type == SOCK_STREAM ? ESI_FD_ADOPTED_SOCKET : ESI_FD_FOREIGN;
    if (fstat(fd, &file) != 0)
        return ESI_FD_FOREIGN;
    if (S_ISFIFO(file.st_mode))
        return ESI_FD_ADOPTED_PIPE;
    return S_ISCHR(file.st_mode) && esi_is_terminal(fd) ? ESI_FD_ADOPTED_TERMINAL : ESI_FD_FOREIGN;
}

/* Framing and data that were read ahead must not pass to the next file with the number. */
static void adopt_check_stream(struct esi_descriptor *d)
{
    const struct esi_stream *s = d->stream;
    struct stat file;
    if (s && (fstat(d->fd, &file) != 0 || file.st_dev != s->device || file.st_ino != s->inode))
        esi_stream_free(d);
}

/* The second check is for a close that has come between the first one and the store. */
static void adopt_track(struct esi_descriptor *d)
{
    if (!esi_fd_is_claimed(d->fd))
        return;
    d->tracking = ESI_TRACKED;
    if (!esi_fd_is_claimed(d->fd))
        d->tracking = ESI_TRACKING_LOST;
}

static void adopt_as(struct esi_descriptor *d, enum esi_descriptor_kind kind)
{
    pthread_mutex_lock(&d->lock);
    if (d->tracking == ESI_UNTRACKED && d->is_watched) /* library_socket.c */
        (void)!esi_descriptor_watch_once(d); /* after an error the first wait asks the poller again */
    d->kind = (uint8_t)kind;
    if (d->tracking == ESI_UNTRACKED) {
        adopt_check_stream(d);
        adopt_track(d);
    }
    if (kind == ESI_FD_ADOPTED_LISTENER && d->tracking == ESI_TRACKED && !d->keeps_spare) {
        d->keeps_spare = true;
        esi_spare_keep();
    }
    pthread_mutex_unlock(&d->lock);
}

static es_err adopt_record(struct esi_process *self, const char *call, int fd, enum esi_descriptor_kind kind,
                           struct esi_descriptor **out)
{
    const es_err error = esi_descriptor_make(fd, out);
    if (error != ES_OK)
        return esi_fail(self, error, "%s: descriptor %d: %s", call, fd, es_strerror(error));
    adopt_as(*out, kind);
    return ES_OK;
}

es_err esi_adopt_stream(struct esi_process *self, const char *call, int fd, struct esi_descriptor **out)
{
    const struct esi_descriptor *known = esi_descriptor_find(fd);
    const bool is_listener = known && known->tracking == ESI_TRACKED && esi_kind_is_listener(known->kind);
    const enum esi_descriptor_kind kind = is_listener ? ESI_FD_FOREIGN : adopt_stream_kind(fd);
    if (kind != ESI_FD_FOREIGN)
        return adopt_record(self, call, fd, kind, out);
    if (fcntl(fd, F_GETFD) < 0)
        return esi_fail(self, ES_ECLOSED, "%s: descriptor %d is closed", call, fd);
    return esi_fail(
        self, ES_EINVAL,
        "%s: descriptor %d is no stream: it must be a terminal, a connected stream socket or a pipe; "
        "wait for others with es_wait_fd() or es_notify_fd()",
        call, fd);
}

es_err esi_adopt_listener(struct esi_process *self, int fd, struct esi_descriptor **out)
{
    if (!esi_is_listening(fd))
        return esi_fail(self, ES_EINVAL,
                        "accept: descriptor %d is no listener: it must be a stream socket after listen(2)",
                        fd);
    return adopt_record(self, "accept", fd, ESI_FD_ADOPTED_LISTENER, out);
}
