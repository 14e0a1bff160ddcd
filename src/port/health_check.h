/* port/health_check.h - recognises the TCP health check of a load balancer: it connects, and sends no byte. */
#ifndef PORT_HEALTH_CHECK_H
#define PORT_HEALTH_CHECK_H

#include <engset/proc.h>
#include <engset/stream.h>
#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include "platform/os.h"

/* Waits for the next byte of the socket `fd`, and leaves it there. True: the peer has closed or reset the
 * connection before that byte. False also at the deadline. Process only. */
static inline bool esi_is_health_check(int fd, int64_t deadline_ns)
{
    char byte;
    if (es_wait_fd(fd, POLLIN, deadline_ns) < 0)
        return false;
    const ssize_t count = esi_os_recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return count == 0 || (count < 0 && *es_errno() == ECONNRESET);
}

#endif
