/* lines/sockets.c - the sockets of the simulated machine: what their calls cost, and clients outside the node.
 *
 * The sockets are real. The kernel's work is time of the calling core, and so scales perfectly. The clients have one
 * core together, and cost nothing. */
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "machine.h"

#define WRAP(type, name, ...)        \
    type __real_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__)

enum { CLIENTS = 1024, CLIENTS_PAUSE_NS = 5000 };

WRAP(ssize_t, send, int fd, const void *bytes, size_t size, int flags)
{
    machine_spend(SEND_NS);
    return __real_send(fd, bytes, size, flags);
}

WRAP(ssize_t, recv, int fd, void *bytes, size_t size, int flags)
{
    machine_spend(RECV_NS);
    return __real_recv(fd, bytes, size, flags);
}

WRAP(int, accept4, int fd, struct sockaddr *address, socklen_t *size, int flags)
{
    machine_spend(ACCEPT_NS);
    return __real_accept4(fd, address, size, flags);
}

static int poller;
static bool does_reconnect;

static void client_request(int fd)
{
    if (__real_send(fd, "?", 1, 0) != 1)
        machine_fail("a client cannot send");
}

static void client_connect(void)
{
    const struct sockaddr_un address = {AF_UNIX, SOCKETS_PATH};
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    struct epoll_event event = {EPOLLIN, {.fd = fd}};
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) != 0)
        machine_fail("a client cannot connect: raise `ulimit -n` to 4096, and net.core.somaxconn to 1024");
    if (epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event) != 0)
        machine_fail("a client cannot wait");
    client_request(fd);
}

static void client_on_answer(int fd)
{
    char answer;
    if (__real_recv(fd, &answer, 1, 0) != 1)
        machine_fail("a client has got no answer");
    if (does_reconnect) {
        close(fd);
        client_connect();
    } else {
        client_request(fd);
    }
}

static void *clients_run(void *unused)
{
    static struct epoll_event events[CLIENTS];
    poller = epoll_create1(0);
    for (int i = 0; i < CLIENTS; i++)
        client_connect();
    system_announce_event();
    for (;;) {
        machine_sleep(events, machine_now_ns + CLIENTS_PAUSE_NS);
        const int count = epoll_pwait(poller, events, CLIENTS, 0, NULL);
        for (int i = 0; i < count; i++)
            client_on_answer(events[i].data.fd);
        if (count > 0)
            system_announce_event();
    }
    return unused;
}

void sockets_start_clients(bool reconnects)
{
    does_reconnect = reconnects;
    machine_start(clients_run, NULL);
}
