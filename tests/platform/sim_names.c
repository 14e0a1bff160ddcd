/* sim_names.c - proves that addresses, ports, Unix names and datagrams of a simulated machine behave as those
 * of Linux. */
#include <sys/un.h>
#include "simulated.h"

static void set_on(int fd, int level, int name)
{
    assert_works(esi_os_setsockopt(fd, level, name, &(int){1}, sizeof(int)));
}

static int tcp(void)
{
    return socket_for("127.0.0.1", SOCK_STREAM);
}

static int accepted(int listener)
{
    return esi_os_accept4(listener, NULL, NULL, 0);
}

/* ---------------------------------------------------------------- binding */

FIXTURE(machine_start, machine_stop)

TEST(test_tcp_and_udp_have_ports_of_their_own)
{
    listening("127.0.0.1", 5060, 1);
    int udp = bound("127.0.0.1", 5060, SOCK_DGRAM);
    assert_int_equal(option_of(udp, SO_TYPE), SOCK_DGRAM);
    assert_fails(bind_at(socket_for("127.0.0.1", SOCK_DGRAM), "127.0.0.1", 5060), EADDRINUSE);
    bound("127.0.0.1", 53, SOCK_DGRAM);
    assert_int_equal(connect_at(tcp(), "127.0.0.1", 53), ECONNREFUSED);
}

TEST(test_two_addresses_conflict_if_they_overlap_in_either_order)
{
    static const struct {
        const char *ips[2];
        bool is_only_6, conflicts;
    } rows[] = {
        {{"127.0.0.1", "127.0.0.1"}, false, true}, {{"127.0.0.1", "127.0.0.2"}, false, false},
        {{"0.0.0.0", "127.0.0.2"}, false, true},   {{"0.0.0.0", "::1"}, false, false},
        {{"127.0.0.1", "::1"}, false, false},      {{"::", "::1"}, true, true},
        {{"::", "127.0.0.1"}, false, true},        {{"::", "127.0.0.1"}, true, false},
        {{"::", "0.0.0.0"}, false, true},          {{"::", "0.0.0.0"}, true, false},
    };
    for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
        int fds[2], result = 0;
        for (size_t k = 0; k < 2; k++) {
            const char *ip = rows[i / 2].ips[(i + k) % 2];
            fds[k] = socket_for(ip, SOCK_STREAM);
            if (rows[i / 2].is_only_6 && strchr(ip, ':'))
                set_on(fds[k], IPPROTO_IPV6, IPV6_V6ONLY);
            assert_works(result);
            result = bind_at(fds[k], ip, 80) == 0 ? 0 : errno;
        }
        if (result != (rows[i / 2].conflicts ? EADDRINUSE : 0))
            fail_msg("row %zu, order %zu: %d", i / 2, i % 2, result);
        esi_os_close(fds[0]);
        esi_os_close(fds[1]);
    }
}

TEST(test_each_port_is_its_own)
{
    int low = listening("127.0.0.1", 80, 9);
    for (uint16_t more = 256; more <= 4096; more *= 2) {
        assert_int_equal(connect_at(tcp(), "127.0.0.1", 80 + more), ECONNREFUSED);
        listening("127.0.0.1", 80 + more, 9);
    }
    assert_fails(accepted(low), EAGAIN);
}

TEST(test_an_address_is_reused_if_both_ask_for_it_and_none_listens)
{
    int a = tcp(), b = tcp(), c = tcp();
    bound("127.0.0.1", 81, SOCK_STREAM);
    set_on(a, SOL_SOCKET, SO_REUSEADDR);
    assert_fails(bind_at(a, "127.0.0.1", 81), EADDRINUSE);
    assert_works(bind_at(a, "127.0.0.1", 80));
    assert_fails(bind_at(b, "127.0.0.1", 80), EADDRINUSE);
    set_on(b, SOL_SOCKET, SO_REUSEADDR);
    set_on(c, SOL_SOCKET, SO_REUSEADDR);
    assert_works(bind_at(b, "127.0.0.1", 80));
    assert_works(esi_os_close(b));
    assert_works(esi_os_listen(a, 1));
    assert_fails(bind_at(c, "127.0.0.1", 80), EADDRINUSE);
}

TEST(test_listeners_that_share_a_port_share_its_connections)
{
    int fds[2] = {tcp(), tcp()}, late = tcp();
    for (int i = 0; i < 2; i++) {
        set_on(fds[i], SOL_SOCKET, SO_REUSEPORT);
        assert_works(bind_at(fds[i], "127.0.0.1", 80));
        assert_works(esi_os_listen(fds[i], 50));
    }
    assert_fails(bind_at(late, "127.0.0.1", 80), EADDRINUSE);
    set_on(late, SOL_SOCKET, SO_REUSEPORT);
    listening("127.0.0.1", 81, 1);
    assert_fails(bind_at(late, "127.0.0.1", 81), EADDRINUSE);
    for (int i = 0; i < 30; i++)
        assert_works(connect_at(tcp(), "127.0.0.1", 80));
    assert_true(accepted(fds[0]) >= 0 && accepted(fds[1]) >= 0);
}

TEST(test_a_specific_address_goes_before_the_any_address)
{
    static const char *const ips[] = {"0.0.0.0", "127.0.0.1"};
    for (uint16_t first = 0; first < 2; first++) {
        int fds[2];
        for (int k = 0; k < 2; k++) {
            int i = (first + k) % 2;
            fds[i] = tcp();
            set_on(fds[i], SOL_SOCKET, SO_REUSEPORT);
            assert_works(bind_at(fds[i], ips[i], 80 + first));
            assert_works(esi_os_listen(fds[i], 50));
        }
        for (int i = 0; i < 12; i++)
            assert_works(connect_at(tcp(), "127.0.0.1", 80 + first));
        assert_fails(accepted(fds[0]), EAGAIN);
        assert_works(connect_at(tcp(), "127.0.0.2", 80 + first));
        assert_true(accepted(fds[0]) >= 0);
    }
}

TEST(test_a_listener_gets_only_what_is_for_its_address)
{
    int only_6 = socket_for("::", SOCK_STREAM);
    set_on(only_6, IPPROTO_IPV6, IPV6_V6ONLY);
    assert_works(bind_at(only_6, "::", 1));
    assert_works(esi_os_listen(only_6, 9));
    listening("::", 2, 9);
    listening("0.0.0.0", 3, 9);
    listening("127.0.0.2", 4, 9);
    bound("::", 5, SOCK_STREAM);
    for (uint16_t port = 1; port <= 5; port++) {
        assert_int_equal(connect_at(tcp(), "127.0.0.1", port), port == 2 || port == 3 ? 0 : ECONNREFUSED);
        assert_int_equal(connect_at(socket_for("::1", SOCK_STREAM), "::1", port),
                         port <= 2 ? 0 : ECONNREFUSED);
    }
}

TEST(test_port_0_gives_a_port_that_no_other_socket_has)
{
    uint16_t first = port_of(bound("127.0.0.1", 0, SOCK_STREAM));
    assert_in_range(first, 32768, 60999);
    int fds[2] = {tcp(), tcp()};
    set_on(fds[0], SOL_SOCKET, SO_REUSEADDR);
    set_on(fds[1], SOL_SOCKET, SO_REUSEADDR);
    assert_works(bind_at(fds[0], "127.0.0.1", first + 1));
    assert_works(bind_at(fds[1], "127.0.0.1", 0));
    assert_not_in_range(port_of(fds[1]), first, first + 1);
}

TEST(test_calls_that_do_not_fit_the_socket_are_refused)
{
    struct address a = address_of("127.0.0.1", 80);
    int fd = tcp(), udp = bound("127.0.0.1", 1, SOCK_DGRAM), ends[2];
    assert_fails(esi_os_socket(AF_INET, SOCK_RAW, 0), EAFNOSUPPORT);
    assert_fails(esi_os_socketpair(AF_INET, SOCK_STREAM, 0, ends), EOPNOTSUPP);
    assert_fails(bind_at(fd, "::1", 80), EAFNOSUPPORT);
    assert_fails(esi_os_bind(fd, &a.any, a.length - 1), EINVAL);
    assert_fails(bind_at(socket_for("::", SOCK_STREAM), "::2", 80), EADDRNOTAVAIL);
    assert_fails(bind_at(fd, "10.0.0.1", 80), EADDRNOTAVAIL);
    assert_fails(bind_at(udp, "127.0.0.1", 2), EINVAL);
    assert_fails(esi_os_listen(udp, 1), EOPNOTSUPP);
    assert_fails(esi_os_write(udp, "a", 1), EDESTADDRREQ);
    assert_fails(accepted(fd), EINVAL);
    assert_fails(esi_os_shutdown(fd, SHUT_WR), ENOTCONN);
    assert_fails(esi_os_getpeername(fd, &a.any, &a.length), ENOTCONN);
    assert_fails(esi_os_send(fd, "a", 1, 0), EPIPE);
    assert_int_equal(connect_at(listening("127.0.0.1", 80, 1), "127.0.0.1", 80), EINVAL);
    assert_works(connect_at(fd, "127.0.0.1", 80));
    assert_int_equal(connect_at(fd, "127.0.0.1", 80), EISCONN);
    assert_fails(esi_os_listen(fd, 1), EINVAL);
    assert_fails(esi_os_shutdown(fd, 3), EINVAL);
    assert_works(esi_os_pipe2(ends, 0));
    assert_fails(esi_os_listen(ends[0], 1), ENOTSOCK);
    assert_int_equal(connect_at(ends[0], "127.0.0.1", 80), ENOTSOCK);
}

/* ---------------------------------------------------------------- connecting */

TEST(test_both_ends_of_a_connection_know_both_addresses)
{
    static const char *const rows[][3] = {{"0.0.0.0", "127.0.0.7", "127.0.0.1"}, {"::", "::1", "::1"}};
    for (uint16_t i = 0; i < 2; i++) {
        int listener = listening(rows[i][0], 80 + i, 1), client = socket_for(rows[i][1], SOCK_STREAM);
        struct address a[4];
        for (int k = 0; k < 4; k++)
            a[k].length = sizeof a[k].in6;
        assert_works(connect_at(client, rows[i][1], 80 + i));
        int server = esi_os_accept4(listener, &a[0].any, &a[0].length, 0);
        assert_works(esi_os_getpeername(server, &a[1].any, &a[1].length));
        assert_works(esi_os_getsockname(server, &a[2].any, &a[2].length));
        assert_works(esi_os_getpeername(client, &a[3].any, &a[3].length));
        for (int k = 0; k < 4; k++)
            assert_address(&a[k], rows[i][k < 2 ? 2 : 1], k < 2 ? port_of(client) : 80 + i);
    }
}

TEST(test_a_client_keeps_its_port_and_the_any_address_leads_to_loopback)
{
    struct address a = {.length = sizeof a.in6};
    int client = bound("127.0.0.1", 99, SOCK_STREAM);
    listening("127.0.0.1", 80, 1);
    assert_works(connect_at(client, "0.0.0.0", 80));
    assert_int_equal(port_of(client), 99);
    assert_works(esi_os_getpeername(client, &a.any, &a.length));
    assert_address(&a, "127.0.0.1", 80);
}

TEST(test_an_address_is_cut_to_its_room_and_its_whole_length_is_told)
{
    struct address a = {.length = 4};
    assert_works(esi_os_getsockname(bound("127.0.0.1", 80, SOCK_STREAM), &a.any, &a.length));
    assert_address(&a, "0.0.0.0", 80);
}

TEST(test_connections_are_accepted_in_their_order_and_one_more_than_the_backlog_waits)
{
    int listener = listening("127.0.0.1", 80, 2), clients[3], late = tcp();
    struct address a = address_of("127.0.0.1", 80);
    for (int i = 0; i < 3; i++)
        assert_works(connect_at(clients[i] = tcp(), "127.0.0.1", 80));
    uint64_t before_ns = esi_clock_now_ns();
    assert_fails(esi_os_connect(late, &a.any, a.length), EINPROGRESS);
    assert_fails(esi_os_connect(late, &a.any, a.length), EALREADY);
    assert_fails(esi_os_send(late, "a", 1, 0), EAGAIN);
    all_happens();
    assert_int_equal((esi_clock_now_ns() - before_ns) / ESI_NS_PER_S, 1 + 2 + 4 + 8 + 16 + 32);
    assert_int_equal(option_of(late, SO_ERROR), ETIMEDOUT);
    assert_int_equal(option_of(late, SO_ERROR), 0);
    for (int i = 0; i < 3; i++) {
        assert_true(esi_os_accept4(listener, &a.any, &a.length, 0) >= 0);
        assert_address(&a, "127.0.0.1", port_of(clients[i]));
    }
    assert_works(connect_at(late, "127.0.0.1", 80));
}

TEST(test_a_listener_that_closes_resets_those_that_wait_and_frees_its_port)
{
    int listener = listening("127.0.0.1", 80, 1), client = tcp();
    char byte;
    assert_works(connect_at(client, "127.0.0.1", 80));
    assert_works(esi_os_close(listener));
    all_happens();
    assert_fails(esi_os_read(client, &byte, 1), ECONNRESET);
    listening("127.0.0.1", 80, 1);
}

/* ---------------------------------------------------------------- Unix names */

#define PATH "/tmp/engset-only-in-the-simulation"

/* Calls bind() or connect() for a new socket. A name that begins with @ is abstract. Returns the socket, or
 * -1. */
static int named(int (*call)(int, const struct sockaddr *, socklen_t), const char *name)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    snprintf(a.sun_path, sizeof a.sun_path, "%s", name);
    if (name[0] == '@')
        a.sun_path[0] = '\0';
    int fd = esi_os_socket(AF_UNIX, SOCK_STREAM, 0);
    return call(fd, (struct sockaddr *)&a,
                (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(name))) == 0
               ? fd
               : -1;
}

TEST(test_the_path_of_a_socket_stays_until_it_is_removed)
{
    struct stat status;
    assert_fails(named(esi_os_connect, PATH), ENOENT);
    assert_fails(named(esi_os_bind, PATH "/below"), ENOENT);
    int listener = named(esi_os_bind, PATH);
    assert_works(esi_os_stat(PATH, &status));
    assert_true(S_ISSOCK(status.st_mode));
    assert_fails(esi_os_open(PATH, O_RDONLY, 0), ENXIO);
    assert_fails(named(esi_os_connect, PATH), ECONNREFUSED);
    assert_works(esi_os_listen(listener, 0));
    assert_true(named(esi_os_connect, PATH) >= 0);
    assert_fails(named(esi_os_connect, PATH), EAGAIN);
    assert_works(esi_os_close(listener));
    assert_fails(named(esi_os_connect, PATH), ECONNREFUSED);
    assert_fails(named(esi_os_bind, PATH), EADDRINUSE);
    assert_works(esi_os_unlink(PATH));
    assert_true(named(esi_os_bind, PATH) >= 0);
}

TEST(test_an_abstract_name_goes_with_its_socket)
{
    struct sockaddr_un a;
    socklen_t length = sizeof a;
    int listener = named(esi_os_bind, "@name");
    assert_works(esi_os_listen(listener, 1));
    assert_fails(named(esi_os_bind, "@name"), EADDRINUSE);
    assert_fails(named(esi_os_connect, "@nam"), ECONNREFUSED);
    assert_fails(named(esi_os_connect, "@namx"), ECONNREFUSED);
    assert_works(esi_os_getpeername(named(esi_os_connect, "@name"), (struct sockaddr *)&a, &length));
    assert_int_equal(length, offsetof(struct sockaddr_un, sun_path) + 5);
    assert_memory_equal(a.sun_path, "\0name", 5);
    int server = esi_os_accept4(listener, (struct sockaddr *)&a, &length, 0);
    assert_int_equal(length, sizeof(sa_family_t));
    length = sizeof a;
    assert_works(esi_os_getsockname(server, (struct sockaddr *)&a, &length));
    assert_int_equal(length, offsetof(struct sockaddr_un, sun_path) + 5);
    assert_works(esi_os_close(listener));
    assert_true(named(esi_os_bind, "@name") >= 0);
}

/* ---------------------------------------------------------------- datagrams */

static char much[65508];

static ssize_t send_to(int fd, const char *ip, uint16_t port, const void *bytes, size_t size)
{
    struct address a = address_of(ip, port);
    ssize_t count = esi_os_sendto(fd, bytes, size, 0, &a.any, a.length);
    if (count >= 0)
        all_happens();
    return count;
}

TEST(test_a_datagram_has_at_most_65507_bytes_and_needs_a_destination)
{
    int fd = bound("127.0.0.1", 9, SOCK_DGRAM);
    assert_int_equal(send_to(fd, "127.0.0.1", 9, much, 65507), 65507);
    assert_int_equal(esi_os_read(fd, much, sizeof much), 65507);
    assert_fails(send_to(fd, "127.0.0.1", 9, much, 65508), EMSGSIZE);
    assert_fails(send_to(fd, "127.0.0.1", 0, much, 1), EINVAL);
    assert_fails(send_to(fd, "192.0.2.1", 9, much, 1), ENETUNREACH);
    assert_fails(esi_os_sendto(fd, much, 1, 0, NULL, 0), EDESTADDRREQ);
}

TEST(test_a_datagram_tells_an_address_to_which_an_answer_can_go)
{
    int fd = bound("127.0.0.1", 9, SOCK_DGRAM);
    int senders[] = {socket_for("127.0.0.1", SOCK_DGRAM), bound("0.0.0.0", 10, SOCK_DGRAM),
                     bound("127.0.0.5", 11, SOCK_DGRAM)};
    for (int i = 0; i < 3; i++) {
        struct address from = {.length = sizeof from.in6};
        assert_int_equal(send_to(senders[i], i == 1 ? "0.0.0.0" : "127.0.0.1", 9, "a", 1), 1);
        assert_int_equal(esi_os_recvfrom(fd, much, 9, 0, &from.any, &from.length), 1);
        assert_int_not_equal(port_of(senders[i]), 0);
        assert_address(&from, i == 2 ? "127.0.0.5" : "127.0.0.1", port_of(senders[i]));
    }
}

TEST(test_a_datagram_is_read_once_unless_the_reader_peeks)
{
    int fd = bound("127.0.0.1", 9, SOCK_DGRAM);
    struct pollfd ready = {.fd = fd, .events = POLLIN | POLLOUT};
    assert_int_equal(send_to(fd, "127.0.0.1", 9, "abc", 3), 3);
    assert_int_equal(send_to(fd, "127.0.0.1", 9, "", 0), 0);
    assert_int_equal(esi_os_recv(fd, much, 9, MSG_PEEK), 3);
    assert_int_equal(esi_os_recv(fd, much, 2, 0), 2);
    assert_true(esi_os_poll(&ready, 1, 0) == 1 && ready.revents == (POLLIN | POLLOUT));
    assert_int_equal(esi_os_recv(fd, much, 9, 0), 0);
    assert_true(esi_os_poll(&ready, 1, 0) == 1 && ready.revents == POLLOUT);
}

TEST(test_datagrams_that_find_no_room_are_lost)
{
    int fd = bound("127.0.0.1", 9, SOCK_DGRAM), count = 0;
    for (int i = 0; i < 140; i++)
        assert_int_equal(send_to(fd, "127.0.0.1", 9, much, 65000), 65000);
    while (esi_os_read(fd, much, 1) == 1)
        count++;
    assert_in_range(count, 120, 130); /* 8 MiB */
}
