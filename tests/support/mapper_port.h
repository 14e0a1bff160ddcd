/* tests/support/mapper_port.h - gives the port mapper of a test a port that no other program gets. */
#ifndef TESTS_SUPPORT_MAPPER_PORT_H
#define TESTS_SUPPORT_MAPPER_PORT_H

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include "case.h"

/* Sets ERL_EPMD_PORT to a free port. A socket holds the port until the next call, so the system does not give
 * it away. The socket does not listen, so a node can. Call it outside a process. */
static inline void choose_mapper_port(void)
{
    static int holder = -1;
    struct sockaddr_in any = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof any;
    char port[8];
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&any, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&any, &size), 0);
    if (holder >= 0)
        close(holder);
    holder = fd;
    snprintf(port, sizeof port, "%d", ntohs(any.sin_port));
    setenv("ERL_EPMD_PORT", port, 1);
}

#endif
