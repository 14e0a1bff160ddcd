/* proxy.h - the parts of a TCP proxy that stay the same in each step of docs/coming-from/threads.md.
 *
 *   PROGRAM PORT TARGET_PORT   passes connections from PORT (0: any free one) to TARGET_PORT, both on 127.0.0.1
 *
 * This is plain POSIX. It has a bug on purpose: data that begin with "crash" make it write through NULL. */
#ifndef PROXY_H
#define PROXY_H

#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { SEND_TIMEOUT_MS = 30000 }; /* a connection ends if output waits and no data move for so long */

static struct sockaddr_in target_address;

static struct sockaddr_in address_of_port(const char *text)
{
    char *end;
    const unsigned long port = strtoul(text, &end, 10);
    if (end == text || *end || port > UINT16_MAX)
        errx(2, "%s is not a port", text);
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* Reads the command line, and returns the listening socket. */
static int proxy_listen(int argc, char **argv)
{
    if (argc != 3)
        errx(2, "Usage: %s PORT TARGET_PORT", argv[0]);
    struct sockaddr_in address = address_of_port(argv[1]);
    socklen_t size = sizeof address;
    target_address = address_of_port(argv[2]);
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, size) != 0 || listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0)
        err(1, "port %s", argv[1]);
    fprintf(stderr, "listening on port %d\n", ntohs(address.sin_port));
    return fd;
}

static bool proxy_connect(int fd)
{
    return fd >= 0 && connect(fd, (struct sockaddr *)&target_address, sizeof target_address) == 0;
}

/* One direction of a connection. It reads only when it has written all of `data`. */
struct direction {
    int from, to;      /* `from` is -1 after the end of its data */
    size_t start, end; /* the part of `data` that is not written yet */
    int64_t total_bytes;
    char data[4096];
};

static struct pollfd direction_event(const struct direction *d)
{
    return d->start < d->end ? (struct pollfd){d->to, POLLOUT, 0} : (struct pollfd){d->from, POLLIN, 0};
}

static bool direction_read(struct direction *d)
{
    const ssize_t count = read(d->from, d->data, sizeof d->data);
    if (count < 0)
        return errno == EAGAIN;
    if (count == 0) {
        d->from = -1;
        return shutdown(d->to, SHUT_WR) == 0;
    }
    if (d->total_bytes == 0 && count >= 5 && memcmp(d->data, "crash", 5) == 0)
        *(volatile int *)NULL = 1; /* the bug */
    d->start = 0;
    d->end = (size_t)count;
    d->total_bytes += count;
    return true;
}

/* It does not wait, so that a slow reader does not stop the other direction. */
static bool direction_write(struct direction *d)
{
    const ssize_t count = send(d->to, d->data + d->start, d->end - d->start, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0)
        return errno == EAGAIN;
    d->start += (size_t)count;
    return true;
}

/* Copies data until both sides have ended, or one fails. `both` is zeroed. Returns the number of bytes. */
static int64_t proxy_relay(int client, int target, struct direction both[2])
{
    both[0].from = both[1].to = client;
    both[1].from = both[0].to = target;
    bool is_open = true;
    while (is_open && (both[0].from >= 0 || both[1].from >= 0)) {
        struct pollfd events[2] = {direction_event(&both[0]), direction_event(&both[1])};
        const bool has_output = events[0].events == POLLOUT || events[1].events == POLLOUT;
        const int ready = poll(events, 2, has_output ? SEND_TIMEOUT_MS : -1);
        is_open = ready > 0 || (ready < 0 && errno == EINTR);
        for (int i = 0; i < 2 && is_open; i++) {
            if (events[i].revents)
                is_open = events[i].events == POLLIN ? direction_read(&both[i]) : direction_write(&both[i]);
        }
    }
    return both[0].total_bytes + both[1].total_bytes;
}

#endif
