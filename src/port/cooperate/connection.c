/* connection.c - connect(2) and accept(2) of a library that es_cooperate() has named. */
#include <fcntl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include "port/cooperate/wait.h"

/* connect(2) has no flag against blocking. Returns 0 or errno. */
static int connect_begin(int fd, const struct sockaddr *address, socklen_t size)
{
    const int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) != 0)
        return *es_errno();
    const int code = connect(fd, address, size) == 0 ? 0 : *es_errno();
    (void)fcntl(fd, F_SETFL, flags); /* it fails only if `fd` was closed */
    return code;
}

static int connect_finish(int fd, const struct sockaddr *address, socklen_t size, uint64_t until_ns)
{
    const int code = esi_cooperate_wait_ready(fd, POLLOUT, until_ns);
    if (code != 0)
        return code == EAGAIN ? EINPROGRESS : code;
    /* A second call gives the result of the first, and leaves the socket as a blocking call would. */
    const int result = connect_begin(fd, address, size);
    return result == EISCONN ? 0 : result;
}

static int connection_connect(int fd, const struct sockaddr *address, socklen_t size)
{
    const enum esi_library_mode mode = esi_library_mode();
    if (mode == ESI_LIBRARY_FAILS)
        return esi_cooperate_fail(ECONNRESET);
    if (mode == ESI_LIBRARY_BLOCKS || !esi_cooperate_is_blocking(fd))
        return connect(fd, address, size);
    const int saved_errno = *es_errno();
    const uint64_t until_ns = esi_cooperate_socket_until(fd, SO_SNDTIMEO);
    int code = connect_begin(fd, address, size);

    /* No event tells when the queue of a Unix socket has space again. */
    while (code == EAGAIN && address->sa_family == AF_UNIX && esi_clock_now_ns() < until_ns) {
        code = esi_cooperate_wait(NULL, 0, MIN(until_ns, esi_clock_now_ns() + ESI_NS_PER_MS));
        if (code != ECONNRESET)
            code = connect_begin(fd, address, size);
    }
    if (code == EINPROGRESS || code == EALREADY)
        code = connect_finish(fd, address, size, until_ns);
    *es_errno() = code ? code : saved_errno;
    return code ? -1 : 0;
}

static bool is_listening(int fd)
{
    int value = 0;
    socklen_t size = sizeof value;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &value, &size) == 0 && value;
}

/* Others may share the socket, so its flags stay. If one of them takes the connection first, the thread blocks. */
static int connection_accept4(int fd, struct sockaddr *address, socklen_t *size, int flags)
{
    const enum esi_library_mode mode = esi_library_mode();
    int code = mode == ESI_LIBRARY_FAILS ? ECONNRESET : 0;
    if (mode == ESI_LIBRARY_WAITS && esi_cooperate_is_blocking(fd) && is_listening(fd))
        code = esi_cooperate_wait_ready(fd, POLLIN, esi_cooperate_socket_until(fd, SO_RCVTIMEO));
    return code ? esi_cooperate_fail(code) : accept4(fd, address, size, flags);
}

static int connection_accept(int fd, struct sockaddr *address, socklen_t *size)
{
    return connection_accept4(fd, address, size, 0);
}

const struct esi_import esi_connection_imports[] = {
    ESI_COOPERATE_ROW(connect, connection_connect),
    ESI_COOPERATE_ROW(accept, connection_accept),
    ESI_COOPERATE_ROW(accept4, connection_accept4),
    {.name = NULL},
};
