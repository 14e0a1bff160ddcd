/* proxy.c - the PROXY protocol. */
#include "client.h"
#include "outcome.h"

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
ES_LISTENER(direct, .server = &line_server, LOOPBACK);
ES_LISTENER(proxied, .server = &line_server, LOOPBACK, .proxy_protocol = true, .handshake_ms = ES_INFINITY);
ES_LISTENER(limited, .server = &line_server, LOOPBACK, .proxy_protocol = true);

#define V1           "PROXY TCP4 192.0.2.1 192.0.2.2 65535 443\r\n"
#define V2           "\r\n\r\n\0\r\nQUIT\n"
#define V2_ADDRESSES "\xc0\0\2\1\xc0\0\2\2\xff\xff\1\xbb"
#define V2_HOST_6    "\x20\1\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0"
#define ANSWER       "192.0.2.1:65535 192.0.2.2:443 who\n"
#define ANSWER_6     "[2001:db8::1]:1 [2001:db8::2]:2 who\n"
#define BYTES(text)  es_bytes(text, sizeof(text) - 1)

static int dial_with(es_pid listener, es_bin bytes)
{
    const int fd = dial(listener);
    EXPECT_INT(es_write(fd, bytes.data, bytes.size, soon()), (int64_t)bytes.size);
    return fd;
}

static void cut_everywhere(es_pid listener, es_bin bytes, const char *answer)
{
    for (size_t cut = 1; cut < bytes.size; cut++) {
        const int fd = dial_with(listener, es_bytes(bytes.data, cut));
        es_sleep(1);
        EXPECT_COMPARE(es_write(fd, bytes.data + cut, bytes.size - cut, soon()), >, 0);
        EXPECT_READ(fd, answer);
        es_close(fd);
    }
}

LARGE_STORY(the_server_gets_the_addresses_and_all_later_bytes_however_the_header_is_cut)
{
    const es_pid listener = es_start(&proxied, 0);
    cut_everywhere(listener, BYTES(V1 "who\n"), ANSWER);
    cut_everywhere(listener, BYTES("PROXY TCP6 2001:db8::1 2001:db8::2 1 2\r\nwho\n"), ANSWER_6);
    cut_everywhere(listener, BYTES(V2 "\x21\x11\0\x0c" V2_ADDRESSES "who\n"), ANSWER);
    cut_everywhere(listener, BYTES(V2 "\x21\x21\0\x24" V2_HOST_6 "\1" V2_HOST_6 "\2\0\1\0\2who\n"), ANSWER_6);
}

LARGE_STORY(the_longest_header_has_unix_addresses_and_extensions)
{
    enum { FIXED = 16, PATH = 108, SIZE = FIXED + UINT16_MAX };
    char *header = es_alloc(SIZE);
    memcpy(header, V2 "\x21\x31\xff\xff/a", FIXED + sizeof "/a");
    memcpy(header + FIXED + PATH, "\0b", sizeof "\0b");
    const int fd = dial_with(es_start(&proxied, 0), es_bytes(header, SIZE));
    say(fd, "who\n");
    EXPECT_READ(fd, "unix:/a unix:@b who\n");
}

STORY(a_header_without_addresses_leaves_those_of_the_socket, "")
{
    char longest[108];
    const es_pid listener = es_start(&proxied, 0);
    snprintf(longest, sizeof longest, "%-105s\r\n", "PROXY UNKNOWN");
    EXPECT_SOCKET_ADDRESSES(dial_with(listener, BYTES(longest)));
    EXPECT_SOCKET_ADDRESSES(dial_with(listener, BYTES("PROXY UNKNOWN\r\n")));
    EXPECT_SOCKET_ADDRESSES(dial_with(listener, BYTES(V2 "\x20\x11\0\x0c" V2_ADDRESSES)));
    EXPECT_SOCKET_ADDRESSES(dial_with(listener, BYTES(V2 "\x21\0\0\0")));
}

STORY(an_invalid_header_closes_the_connection_before_init, "")
{
    char too_long[109];
    snprintf(too_long, sizeof too_long, "%-106s\r\n", "PROXY UNKNOWN");
    const es_bin invalid[] = {
        BYTES("G"),
        BYTES(too_long),
        BYTES("PROXY UNKNOWN\n"),
        BYTES("PROXY TCP5 ::1 ::1 1 2\r\n"),
        BYTES("PROXY TCP4 ::1 ::1 1 2\r\n"),
        BYTES("PROXY TCP6 ::1 ::1 1\r\n"),
        BYTES("PROXY TCP6 ::1 ::1 1 2 3\r\n"),
        BYTES("PROXY TCP6 ::1 ::1 01 2\r\n"),
        BYTES("PROXY TCP6 ::1 ::1 1 65536\r\n"),
        BYTES("PROXY TCP6 ::1 ::1 1 2\0\r\n"),
        BYTES(V2 "\x31\x11\0\x0c"),
        BYTES(V2 "\x22\x11\0\x0c"),
        BYTES(V2 "\x21\x41\0\x0c"),
        BYTES(V2 "\x21\x13\0\x0c"),
        BYTES(V2 "\x21\x11\0\x0b"),
    };
    const es_pid listener = es_start(&proxied, es_self());
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        EXPECT_INT(rest_of(dial_with(listener, invalid[i])), 0);
    EXPECT_INT(info_of(es_self()).messages, 0);
}

SIMULATED_STORY(a_header_has_five_seconds_and_delays_no_other_connection, "")
{
    const es_pid listener = es_start(&limited, 0);
    const int64_t begin_ns = es_now_ns();
    const int slow = dial_with(listener, BYTES("PRO"));
    EXPECT_ECHO(dial_with(listener, BYTES(V1)), "a\n");
    es_sleep(4000);
    say(slow, "XY");
    EXPECT_INT(rest_of(slow), 0);
    EXPECT_INT(seconds_since(begin_ns), 5);
}

LOGGED_STORY(a_health_check_is_not_logged_but_a_cut_header_is)
{
    const es_pid listener = es_start(&proxied, 0);
    es_sleep(60000); /* virtual time. Earlier worlds have used the log's limit */
    es_close(dial(listener));
    es_sleep(2000);
    EXPECT_INT(times_logged("PROXY header"), 0);
    es_close(dial_with(listener, BYTES("PRO")));
    es_sleep(2000);
    EXPECT_INT(times_logged("PROXY header"), 1);
}

STORY(without_the_option_a_header_is_ordinary_input, "")
{
    const int fd = dial(es_start(&direct, 0));
    EXPECT_ECHO(fd, V1);
    EXPECT_SOCKET_ADDRESSES(fd);
}
