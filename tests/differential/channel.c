/* channel.c - opens the descriptors of a channel, and finds out whether the kernel still works on it. */
#include <fcntl.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include "program.h"

/* netinet/tcp.h has these states, but lacks the newer fields of struct tcp_info. */
enum { STATE_ESTABLISHED = 1, STATE_CLOSE = 7, STATE_CLOSE_WAIT = 8 };

struct end ends[ENDS];

static void socket_set(int fd, int level, int option, int value)
{
    MUST(setsockopt(fd, level, option, &value, sizeof value));
}

/* The kernel chooses the port, or the abstract name. */
static void socket_open(const struct channel *channel, struct end *end)
{
    void *address = &end->address;
    end->address.ss_family = channel->family;
    end->address_size = sizeof end->address;
    if (channel->family == AF_INET)
        ((struct sockaddr_in *)address)->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (channel->family == AF_INET6)
        ((struct sockaddr_in6 *)address)->sin6_addr = in6addr_loopback;
    end->fd = MUST(socket(channel->family, channel->type, 0));
    socket_set(end->fd, SOL_SOCKET, SO_RCVBUF, SEND_BUFFER_BYTES / 2);
    if (channel->family != AF_UNIX && channel->type == SOCK_STREAM)
        socket_set(end->fd, IPPROTO_TCP, TCP_NODELAY, 1);
    MUST(bind(end->fd, address, channel->family == AF_UNIX ? sizeof(sa_family_t) : end->address_size));
    MUST(getsockname(end->fd, address, &end->address_size));
}

static void sockets_open(const struct channel *channel, struct end pair[2])
{
    socket_open(channel, &pair[0]);
    socket_open(channel, &pair[1]);
    /* The queue of TCP never fills, since a timer would decide when a client gets in. */
    if (channel->type != SOCK_DGRAM)
        MUST(listen(pair[0].fd, channel->family == AF_UNIX ? 1 : STEPS_MAX));
    if (channel->shape != PAIR)
        return;
    MUST(connect(pair[1].fd, (void *)&pair[0].address, pair[0].address_size));
    if (channel->type == SOCK_DGRAM)
        MUST(connect(pair[0].fd, (void *)&pair[1].address, pair[1].address_size));
    else
        pair[0].fd = MUST(accept(pair[0].fd, NULL, NULL));
    for (int i = 0; i < 2; i++) {
        socket_set(pair[i].fd, SOL_SOCKET, SO_SNDBUF, SEND_BUFFER_BYTES);
        if (channel->low_water_bytes)
            socket_set(pair[i].fd, SOL_SOCKET, SO_RCVLOWAT, channel->low_water_bytes);
    }
}

static void pipe_open(enum shape shape, struct end pair[2])
{
    int fds[2] = {NONE, NONE};
    if (shape == PIPE) {
        MUST(pipe(fds));
    } else {
        char path[] = "/tmp/engset-fifo-XXXXXX";
        close(MUST(mkstemp(path)));
        unlink(path);
        MUST(mkfifo(path, 0600));
        fds[0] = MUST(open(path, O_RDONLY | O_NONBLOCK));
        MUST(fcntl(fds[0], F_SETFL, 0));
        if (shape == FIFO)
            fds[1] = MUST(open(path, O_WRONLY));
        unlink(path);
    }
    MUST(fcntl(fds[0], F_SETPIPE_SZ, PIPE_BYTES));
    pair[0].fd = fds[0];
    pair[1].fd = fds[1];
}

void channel_open(int index)
{
    const struct channel *channel = &program->channels[index];
    const int first_end = 2 * index;
    struct end *pair = &ends[first_end];
    if (channel->family) {
        sockets_open(channel, pair);
    } else if (channel->shape < EVENTFD) {
        pipe_open(channel->shape, pair);
    } else {
        pair[0].fd = MUST(channel->shape == EVENTFD ? eventfd(0, 0) : timerfd_create(CLOCK_MONOTONIC, 0));
        pair[1].fd = MUST(dup(pair[0].fd));
    }
    for (int i = 0; i < 2; i++) {
        const int low_fd = pair[i].fd;
        if (low_fd == NONE)
            continue;
        pair[i].fd = MUST(fcntl(low_fd, F_DUPFD, FIRST_FD));
        close(low_fd);
    }
}

static struct tcp_info tcp_info_of(const struct end *end)
{
    struct tcp_info info = {.tcpi_state = STATE_CLOSE};
    if (end->fd != NONE)
        MUST(getsockopt(end->fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}));
    return info;
}

/* An open receiver may delay its acknowledgement by 40 ms, so its count of bytes decides. A FIN is a byte. */
static bool tcp_is_in_transit(const struct tcp_info *sender, const struct tcp_info *receiver)
{
    if (sender->tcpi_state == STATE_CLOSE)
        return false;
    if (sender->tcpi_notsent_bytes > 0)
        return true;
    if (sender->tcpi_unacked == 0)
        return false;
    if (receiver->tcpi_state == STATE_CLOSE)
        return true;
    const bool has_fin = sender->tcpi_state != STATE_ESTABLISHED && sender->tcpi_state != STATE_CLOSE_WAIT;
    return sender->tcpi_bytes_sent - sender->tcpi_bytes_retrans + has_fin > receiver->tcpi_bytes_received;
}

/* Even on loopback a segment may arrive after its call has returned. Linux may pace it, or leave it to
 * ksoftirqd. It drops one that reaches a closed socket while another core moves that socket to the TIME-WAIT
 * table, and the reset then follows a retransmission. A full channel never delivers all its data, so the
 * generator has rules for it instead. */
bool channel_is_in_transit(int index)
{
    const struct channel *channel = &program->channels[index];
    const int first_end = 2 * index;
    const struct end *pair = &ends[first_end];
    if (channel->shape != PAIR || channel->type != SOCK_STREAM || channel->family == AF_UNIX)
        return false;
    if (pair[0].owed_bytes > 0 || pair[1].owed_bytes > 0)
        return false;
    const struct tcp_info even = tcp_info_of(&pair[0]), odd = tcp_info_of(&pair[1]);
    return tcp_is_in_transit(&even, &odd) || tcp_is_in_transit(&odd, &even);
}
