/* own_sockets.c - proves the calls on sockets and pipes that the program has made itself, and es_connect_from(). */
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>
#include "expect.h"
#include "leftovers.h"
#include "quiet_watchdog.h"
#include "streams.h"

ES_ATOMS(accepted);

enum { LARGE = 1 << 20, ACCEPTORS = 8 };

static int nonblocking; /* 0 or O_NONBLOCK */
static bool is_owned;

static void in_all_ways(void (*body)(void))
{
    for (int way = 0; way < 4; way++) {
        nonblocking = way & 1 ? O_NONBLOCK : 0;
        is_owned = way & 2;
        body();
    }
}

static int brought(int fd)
{
    EXPECT_INT(fcntl(fd, F_SETFL, nonblocking), 0);
    if (is_owned)
        EXPECT_INT(es_own_fd(fd), ES_OK);
    return fd;
}

static void close_with_same_flags(int fd)
{
    EXPECT_INT(fcntl(fd, F_GETFL) & O_NONBLOCK, nonblocking);
    EXPECT_INT(close(fd), 0);
}

static int own_listener(es_address *at)
{
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    *at = parsed("127.0.0.1:0");
    EXPECT_INT(bind(fd, (const struct sockaddr *)&at->storage, at->length), 0);
    EXPECT_INT(listen(fd, 2 * ACCEPTORS), 0);
    EXPECT_INT(es_local_address(fd, at), ES_OK);
    return brought(fd);
}

/* ---- accepting ---- */

static void acceptor_main(es_term argument)
{
    es_pid parent;
    int listener = -1;
    EXPECT(es_match(argument, ES_TUPLE(&parent, &listener)));
    EXPECT(es_accept(listener, NULL, ES_INFINITY) >= 0);
    es_send(parent, accepted);
}

static void accepts(void)
{
    es_address at;
    const int listener = own_listener(&at);
    EXPECT_INT(es_accept(listener, NULL, in_ms(1)), ES_ETIMEOUT);
    for (int i = 0; i < ACCEPTORS; i++)
        until_it_waits(es_spawn(acceptor_main, ES_TUPLE(es_self(), listener)));
    EXPECT_INT(fcntl(listener, F_GETFL) & O_NONBLOCK, nonblocking);
    for (int i = 0; i < ACCEPTORS; i++) {
        EXPECT(es_connect(&at, soon()) >= 0);
        EXPECT(got(accepted));
    }
    EXPECT_INT(es_accept(listener, NULL, 0), ES_ETIMEOUT);
    close_with_same_flags(listener);
}

REAL_STORY(several_processes_accept_from_a_socket_of_the_program, 1, "")
{
    in_all_ways(accepts);
}

/* The listener must block. Only then does es_accept() wait for another process that turns clients away. */
static void expect_client_is_turned_away(int listener, es_address at)
{
    struct rlimit before;
    char byte;
    until_it_waits(es_spawn(acceptor_main, ES_TUPLE(es_self(), listener)));
    const int next = dup(STDERR_FILENO);
    close(next);
    getrlimit(RLIMIT_NOFILE, &before);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)next + 1, before.rlim_max});
    EXPECT_INT(es_read(es_connect(&at, soon()), &byte, 1, soon()), 0);
    setrlimit(RLIMIT_NOFILE, &before);
    EXPECT_INT(es_accept(listener, NULL, 0),
               ES_ETIMEOUT); /* it comes after the last one that was turned away */
    EXPECT(es_connect(&at, soon()) >= 0);
    EXPECT(got(accepted));
}

REAL_STORY(a_listener_that_blocks_turns_clients_away_when_no_descriptor_is_left, 1, "")
{
    es_address at;
    nonblocking = 0;
    is_owned = true;
    const int listener = own_listener(&at);
    expect_client_is_turned_away(listener, at);
}

/* The spare descriptor is closed after the first pause, and cannot be opened again, as if another thread had taken
 * its number. */
REAL_STORY(a_listener_that_has_lost_its_spare_descriptor_opens_another, 1, "")
{
    enum { THREE_PAUSES_MS = 300 };
    struct rlimit before;
    es_address at;
    nonblocking = 0;
    is_owned = true;
    const int listener = own_listener(&at);
    EXPECT_INT(es_accept(listener, NULL, 0), ES_ETIMEOUT); /* opens the spare descriptor */
    EXPECT(es_connect(&at, soon()) >= 0);
    getrlimit(RLIMIT_NOFILE, &before);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)listener, before.rlim_max});
    EXPECT_INT(es_accept(listener, NULL, in_ms(THREE_PAUSES_MS)), ES_ETIMEOUT);
    setrlimit(RLIMIT_NOFILE, &before);
    EXPECT(es_accept(listener, NULL, soon()) >= 0);
    expect_client_is_turned_away(listener, at);
}

/* ---- reading and writing ---- */

static char sent[LARGE], taken[LARGE];

static void reader_main(es_term argument)
{
    es_pid parent;
    int fd = -1;
    EXPECT(es_match(argument, ES_TUPLE(&parent, &fd)));
    es_send(parent, ES_TUPLE(received, es_read_exactly(fd, taken, LARGE, soon())));
}

static void transfers_over(int reader, int writer)
{
    char line[8];
    int64_t result = 0;
    EXPECT_INT(es_read(reader, line, 1, in_ms(1)), ES_ETIMEOUT);
    memset(taken, 0, LARGE);
    until_it_waits(es_spawn(reader_main, ES_TUPLE(es_self(), reader)));
    EXPECT_INT(es_write(writer, sent, LARGE, soon()), LARGE);
    EXPECT(got(ES_TUPLE(received, (int)LARGE)));
    EXPECT_INT(memcmp(sent, taken, LARGE), 0);

    EXPECT_INT(es_packet(reader, ES_PACKET_LINE, 0), ES_OK);
    EXPECT_INT(es_write(writer, "a\nbc\nd\n", 7, soon()), 7);
    EXPECT_INT(es_read_packet(reader, line, sizeof line, soon()), 2);
    EXPECT_INT(es_read_packet(reader, line, sizeof line, soon()), 3);
    EXPECT_INT(es_active(reader, 1), is_owned ? ES_OK : ES_ENOTFOUND);
    EXPECT(is_owned ? got(ES_TUPLE(es_am_tcp, reader, es_bytes("d\n", 2))) : detail_says("es_own_fd()"));

    while (result >= 0)
        result = es_write(writer, sent, LARGE, in_ms(1));
    EXPECT_INT(result, ES_ETIMEOUT);
    close_with_same_flags(reader);
    EXPECT_INT(es_write(writer, sent, LARGE, soon()), ES_ECLOSED);
    close_with_same_flags(writer);
}

/* Each pair has the numbers of the one before, which has left a line in its buffer. */
static void transfers(void)
{
    char path[64];
    int ends[2];
    EXPECT_INT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    transfers_over(brought(ends[0]), brought(ends[1]));
    EXPECT_INT(pipe2(ends, O_CLOEXEC), 0);
    transfers_over(brought(ends[0]), brought(ends[1]));

    snprintf(path, sizeof path, "/tmp/engset-fifo-%d", (int)getpid());
    EXPECT_INT(mkfifo(path, 0600), 0);
    ends[0] = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    ends[1] = open(path, O_WRONLY | O_CLOEXEC);
    EXPECT_INT(unlink(path), 0);
    transfers_over(brought(ends[0]), brought(ends[1]));
}

REAL_STORY(sockets_and_pipes_of_the_program_are_streams_and_keep_their_flags, 1, "")
{
    for (size_t i = 0; i < LARGE; i++)
        sent[i] = byte_at(i);
    in_all_ways(transfers);
}

REAL_STORY(other_descriptors_are_refused_with_the_cause, 1, "")
{
    char byte;
    const int file = open("/dev/null", O_RDWR | O_CLOEXEC), idle = socket(AF_INET, SOCK_STREAM, 0);
    EXPECT_INT(es_read(file, &byte, 1, 0), ES_EINVAL);
    EXPECT(detail_says("stream socket or a pipe"));
    EXPECT_INT(es_accept(idle, NULL, 0), ES_EINVAL);
    EXPECT(detail_says("listen(2)"));
    close(idle);
    close(file);
    EXPECT_INT(es_write(file, "x", 1, 0), ES_ECLOSED);
}

/* ---- a local address ---- */

static const char *text_of(const es_address *address)
{
    static char text[64];
    es_address_print(address, text, sizeof text);
    return text;
}

STORY(a_connection_comes_from_the_local_address, "")
{
    es_address at, peer;
    const es_address local = parsed("127.0.0.2:0");
    const int listener = listen_any(&at);
    EXPECT(es_connect_from(&local, &at, soon()) >= 0);
    EXPECT(es_accept(listener, &peer, soon()) >= 0);
    EXPECT_INT(strncmp(text_of(&peer), "127.0.0.2:", 10), 0);
    EXPECT(es_connect_from(NULL, &at, soon()) >= 0);
}

STORY(a_local_address_that_cannot_be_used_is_named, "")
{
    es_address at;
    const es_address six = parsed("[::1]:0"), name = parsed("unix:@engset");
    listen_any(&at);
    const struct leftovers before = leftovers_baseline();
    EXPECT_INT(es_connect_from(&at, &at, soon()), ES_EOS);
    EXPECT_INT(*es_errno(), EADDRINUSE);
    EXPECT(detail_says(text_of(&at)));
    EXPECT_INT(es_connect_from(&six, &at, soon()), ES_EINVAL);
    EXPECT_INT(es_connect_from(&name, &name, soon()), ES_EINVAL);
    EXPECT_NO_LEFTOVERS(before);
}
