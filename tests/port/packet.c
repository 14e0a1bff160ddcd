/* packet.c - proves packets, active mode and a change of owner at their limits. */
#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include "base/fail.h"
#include "expect.h"
#include "platform/os.h"
#include "quiet_watchdog.h"
#include "streams.h"

ES_ATOMS(tcp, tcp_closed, tcp_error, tcp_passive, emsgsize, result);

static void puts_bytes(int fd, const void *data, size_t size)
{
    EXPECT(es_write(fd, data, size, soon()) == (int64_t)size);
}

/* Data written to pair[0] comes out of pair[1] as packets. */
static void open_packets(int pair[2], es_packet_type type, size_t max_bytes)
{
    EXPECT(es_stream_pair(pair) == ES_OK);
    EXPECT(es_packet(pair[0], type, 0) == ES_OK && es_packet(pair[1], type, max_bytes) == ES_OK);
}

static bool reads_packet(int fd, const char *text)
{
    char buffer[16];
    size_t size = strlen(text);
    return es_read_packet(fd, buffer, size, soon()) == (int64_t)size && memcmp(buffer, text, size) == 0;
}

static const es_packet_type types[] = {ES_PACKET_1, ES_PACKET_2, ES_PACKET_4, ES_PACKET_LINE};

/* ---------------------------------------------------------------- lengths */

STORY(a_packet_may_be_as_long_as_the_limit_and_the_buffer_and_no_longer, "")
{
    for (int i = 0; i < 8; i++) {
        int pair[2];
        char buffer[8];
        bool is_limit = i >= 4;
        open_packets(pair, types[i % 4], is_limit ? 4 : 0);
        EXPECT(es_write_packet(pair[0], "abc\n", 4, soon()) == 4);
        EXPECT(es_write_packet(pair[0], "abcd\n", 5, soon()) == 5);
        EXPECT(reads_packet(pair[1], "abc\n"));
        EXPECT(es_read_packet(pair[1], buffer, is_limit ? 8 : 4, soon()) == ES_ERANGE);
        EXPECT(*es_errno() == EMSGSIZE && detail_says("too long"));
        EXPECT(es_read(pair[0], buffer, 1, soon()) <= 0 && es_last_error() != ES_ETIMEOUT);
    }
}

STORY(a_line_without_a_feed_is_refused_when_it_passes_the_limit, "")
{
    int pair[2];
    char buffer[8];
    open_packets(pair, ES_PACKET_LINE, 4);
    puts_bytes(pair[0], "abcd", 4);
    EXPECT(es_read_packet(pair[1], buffer, sizeof buffer, 0) == ES_ETIMEOUT);
    puts_bytes(pair[0], "e", 1);
    EXPECT(es_read_packet(pair[1], buffer, sizeof buffer, soon()) == ES_ERANGE);
}

REAL_STORY(the_limit_is_a_mebibyte_again_when_it_is_set_to_0, 1, "")
{
    for (char more = 0; more <= 1; more++) {
        int pair[2];
        char byte;
        open_packets(pair, ES_PACKET_4, 1);
        EXPECT(es_packet(pair[1], ES_PACKET_4, 0) == ES_OK);
        puts_bytes(pair[0], (char[]){0, 0x10, 0, more}, 4);
        EXPECT(es_read_packet(pair[1], &byte, 1, 0) == (more ? ES_ERANGE : ES_ETIMEOUT));
    }
}

REAL_STORY(a_header_is_big_endian_and_takes_each_length_that_fits, 1, "")
{
    static const struct {
        es_packet_type type;
        size_t size, header_size;
        const char *header;
    } packets[] = {{ES_PACKET_1, 255, 1, "\xff"},       {ES_PACKET_2, 258, 2, "\1\2"},
                   {ES_PACKET_2, 65535, 2, "\xff\xff"}, {ES_PACKET_4, 66051, 4, "\0\1\2\3"},
                   {ES_PACKET_LINE, 300, 0, ""},        {ES_PACKET_RAW, 300, 0, ""}};
    static char data[70000], back[70000];
    for (size_t i = 0; i < sizeof packets / sizeof *packets; i++) {
        int pair[2];
        size_t size = packets[i].size, whole = size + packets[i].header_size;
        open_packets(pair, packets[i].type, 0);
        if (size == 255 || size == 65535)
            EXPECT(es_write_packet(pair[0], data, size + 1, soon()) == ES_ERANGE);
        EXPECT(es_write_packet(pair[0], data, size, soon()) == (int64_t)size);
        EXPECT(es_read(pair[1], back, sizeof back, soon()) == (int64_t)whole);
        EXPECT(memcmp(back, packets[i].header, packets[i].header_size) == 0);
    }
}

static char long_packet[4 << 20]; /* more than a socket holds */

STORY(no_packet_is_written_into_one_that_has_timed_out, "")
{
    int pair[2];
    open_packets(pair, ES_PACKET_4, 0);
    EXPECT(es_write_packet(pair[0], long_packet, sizeof long_packet, es_deadline_in_ms(1)) == ES_ETIMEOUT);
    while (es_read(pair[1], long_packet, sizeof long_packet, es_deadline_in_ms(0)) > 0)
        continue;
    EXPECT(es_write_packet(pair[0], "abc", 3, soon()) == ES_EBUSY);
    EXPECT(detail_says("half written"));
    EXPECT(es_packet(pair[0], ES_PACKET_4, 0) == ES_OK);
    EXPECT(es_write_packet(pair[0], "abc", 3, soon()) == 3);
    EXPECT(reads_packet(pair[1], "abc"));
}

static void writes_long_packet(int *fd)
{
    EXPECT(es_write_packet(*fd, long_packet, sizeof long_packet, ES_INFINITY) == sizeof long_packet);
}

STORY(no_packet_is_written_into_that_of_a_writer_that_waits, "")
{
    static char back[sizeof long_packet];
    int pair[2];
    open_packets(pair, ES_PACKET_4, sizeof back);
    const es_pid writer = es_spawn_link(writes_long_packet, &pair[0]);
    const es_ref monitor = es_monitor(writer);
    EXPECT(es_wait_fd(pair[1], POLLIN, soon()) > 0);
    EXPECT(es_write_packet(pair[0], "abc", 3, soon()) == ES_EBUSY);
    EXPECT(es_read_packet(pair[1], back, sizeof back, ES_INFINITY) == sizeof back);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal)) {
        }
    }
    EXPECT(es_write_packet(pair[0], "abc", 3, soon()) == 3);
    EXPECT(reads_packet(pair[1], "abc"));
}

/* The packets end at all places of the buffer that the runtime reads ahead into. */
STORY(many_packets_that_wait_are_read_whole_and_in_order, "")
{
    enum { PACKETS = 12 };
    static char data[7100], back[sizeof data];
    int pair[2];
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = byte_at(i);
    open_packets(pair, ES_PACKET_2, 0);
    for (size_t i = 0; i < PACKETS; i++)
        EXPECT(es_write_packet(pair[0], data + i, 7001 / (i + 1), soon()) > 0);
    for (size_t i = 0; i < PACKETS; i++) {
        EXPECT(es_read_packet(pair[1], back, sizeof back, soon()) == (int64_t)(7001 / (i + 1)));
        EXPECT(memcmp(back, data + i, 7001 / (i + 1)) == 0);
    }
}

/* ---------------------------------------------------------------- large buffers */

enum { LARGE_BYTES = 1 << 20, WRITABLE_BYTES = 64 << 10 };

/* Only the beginning of the buffer is writable. */
static char *large_buffer(void)
{
    char *buffer = mmap(NULL, LARGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    EXPECT_INT(mprotect(buffer, WRITABLE_BYTES, PROT_READ | PROT_WRITE), 0);
    return buffer;
}

STORY(a_read_does_not_touch_the_rest_of_a_large_buffer, "")
{
    static char line[10000];
    int pair[2];
    char *buffer = large_buffer();
    open_packets(pair, ES_PACKET_LINE, 0);
    memset(line, 'x', sizeof line - 1);
    line[sizeof line - 1] = '\n';
    puts_bytes(pair[0], line, sizeof line);
    EXPECT_INT(es_read_packet(pair[1], buffer, LARGE_BYTES, soon()), sizeof line);
    EXPECT_INT(memcmp(buffer, line, sizeof line), 0);
    puts_bytes(pair[0], "a\nb", 3);
    EXPECT_INT(es_read_packet(pair[1], buffer, LARGE_BYTES, soon()), 2);
    EXPECT_INT(es_read(pair[1], buffer, LARGE_BYTES, soon()), 1);
    EXPECT_INT(munmap(buffer, LARGE_BYTES), 0);
}

static char *short_buffer;

static void reads_past_its_buffer(void)
{
    static char line[10000];
    int pair[2];
    open_packets(pair, ES_PACKET_LINE, 0);
    line[sizeof line - 1] = '\n';
    puts_bytes(pair[0], line, sizeof line);
    EXPECT_INT(es_read_packet(pair[1], short_buffer, sizeof line, soon()), ES_EINVAL); /* does not return */
}

REAL_STORY(a_buffer_that_ends_within_a_long_packet_ends_only_its_process, 1, "")
{
    if (ESI_ASAN || ESI_TSAN) /* they report the fault themselves */
        return;
    char *buffer = large_buffer();
    short_buffer = buffer + WRITABLE_BYTES - 8192;
    es_ref monitor;
    es_spawn_monitor(&monitor, reads_past_its_buffer);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
    EXPECT_INT(munmap(buffer, LARGE_BYTES), 0);
}

/* ---------------------------------------------------------------- the end, and changes of the mode */

STORY(the_last_line_is_read_once_and_then_the_end_has_no_error_number, "")
{
    int pair[2];
    char byte;
    open_packets(pair, ES_PACKET_LINE, 0);
    puts_bytes(pair[0], "a\nb", 3);
    EXPECT(es_close(pair[0]) == ES_OK);
    EXPECT(reads_packet(pair[1], "a\n") && reads_packet(pair[1], "b"));
    EXPECT(es_read_packet(pair[1], &byte, 1, soon()) == ES_ECLOSED && *es_errno() == 0);
    EXPECT(!strstr(es_last_detail(), "within"));
}

STORY(half_a_packet_at_the_end_is_no_data, "")
{
    for (int is_active = 0; is_active <= 1; is_active++) {
        int pair[2];
        char buffer[8];
        open_packets(pair, ES_PACKET_1, 0);
        puts_bytes(pair[0], "\3a", 2);
        EXPECT(es_close(pair[0]) == ES_OK);
        if (is_active)
            EXPECT(es_active(pair[1], 5) == ES_OK && got(ES_TUPLE(tcp_closed, pair[1])) && !there_is(ES_ANY));
        else
            EXPECT(es_read_packet(pair[1], buffer, 8, soon()) == ES_ECLOSED &&
                   detail_says("within a packet"));
    }
}

STORY(another_type_of_packets_holds_for_what_was_read_ahead, "")
{
    int pair[2];
    char buffer[4];
    open_packets(pair, ES_PACKET_LINE, 0);
    puts_bytes(pair[0], "a\n\2bcdef", 8);
    EXPECT(reads_packet(pair[1], "a\n"));
    EXPECT(es_packet(pair[1], ES_PACKET_1, 0) == ES_OK && reads_packet(pair[1], "bc"));
    EXPECT(es_packet(pair[1], ES_PACKET_RAW, 0) == ES_OK);
    EXPECT(es_read_packet(pair[1], buffer, 4, 0) == ES_EINVAL);
    puts_bytes(pair[0], "g", 1);
    EXPECT(es_read_exactly(pair[1], buffer, 4, soon()) == 4 && memcmp(buffer, "defg", 4) == 0);
}

STORY(an_active_stream_refuses_each_read_until_it_is_passive, "")
{
    int pair[2];
    char byte;
    open_packets(pair, ES_PACKET_1, 0);
    EXPECT(es_active(pair[1], ES_INFINITY) == ES_OK);
    EXPECT(es_read_packet(pair[1], &byte, 1, 0) == ES_EINVAL && es_read(pair[1], &byte, 1, 0) == ES_EINVAL);
    EXPECT(es_read_exactly(pair[1], &byte, 1, 0) == ES_EINVAL && detail_says("is active"));
    EXPECT(es_active(pair[1], 0) == ES_OK);
    puts_bytes(pair[0], "\1a", 2);
    EXPECT(reads_packet(pair[1], "a") && !there_is(ES_ANY));
}

STORY(credit_that_is_endless_or_too_large_to_count_stays_so, "")
{
    static const int64_t counts[][2] = {
        {ES_INFINITY, 1}, {1, ES_INFINITY}, {ES_INFINITY, 2}, {INT64_MAX, INT64_MAX}};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        int pair[2];
        open_packets(pair, ES_PACKET_1, 0);
        EXPECT(es_active(pair[1], counts[i][0]) == ES_OK && es_active(pair[1], counts[i][1]) == ES_OK);
        puts_bytes(pair[0], "\1a\1b\1c", 6);
        EXPECT(got(ES_TUPLE(tcp, pair[1], "c")) && !there_is(ES_TUPLE(tcp_passive, ES_ANY)));
    }
}

STORY(a_stream_that_has_ended_is_passive_and_says_nothing_without_credit, "")
{
    int pair[2];
    char byte;
    open_packets(pair, ES_PACKET_RAW, 0);
    EXPECT(es_close(pair[0]) == ES_OK && es_active(pair[1], 5) == ES_OK);
    EXPECT(got(ES_TUPLE(tcp_closed, pair[1])) && es_read(pair[1], &byte, 1, 0) == 0);
    EXPECT(es_active(pair[1], 0) == ES_OK && !there_is(ES_ANY));
}

STORY(a_new_stream_has_nothing_of_the_one_that_had_its_number, "")
{
    int old[2], pair[2];
    char buffer[8];
    open_packets(old, ES_PACKET_LINE, 0);
    puts_bytes(old[0], "a\nrest", 6);
    EXPECT(reads_packet(old[1], "a\n") && es_active(old[1], 5) == ES_OK);
    EXPECT(es_close(old[1]) == ES_OK && es_close(old[0]) == ES_OK);
    EXPECT(es_read(old[1], buffer, 1, 0) == ES_ECLOSED && es_packet(old[1], ES_PACKET_1, 0) == ES_ECLOSED);
    EXPECT(es_stream_pair(pair) == ES_OK);
    puts_bytes(pair[0], "b", 1);
    EXPECT(es_read_packet(pair[1], buffer, sizeof buffer, 0) == ES_EINVAL);
    EXPECT(es_read(pair[1], buffer, sizeof buffer, soon()) == 1 && buffer[0] == 'b');
}

/* More bytes wait than one visit of the poller reads, and no event follows. */
REAL_STORY(all_bytes_that_wait_in_a_pipe_come_as_messages, 1, "")
{
    enum { SIZE = 400 << 10 };
    static char data[SIZE];
    for (size_t i = 4095; i < SIZE; i += 4096)
        data[i] = '\n';
    for (int has_lines = 0; has_lines <= 1; has_lines++) {
        int fds[2];
        size_t total = 0;
        es_bin piece = {0};
        EXPECT(es_pipe(fds) == ES_OK);
        size_t size = fcntl(fds[1], F_SETPIPE_SZ, SIZE) >= SIZE ? SIZE : 4096;
        EXPECT(es_packet(fds[0], has_lines ? ES_PACKET_LINE : ES_PACKET_RAW, 0) == ES_OK);
        puts_bytes(fds[1], data, size);
        EXPECT(es_active(fds[0], ES_INFINITY) == ES_OK);
        while (total < size && EXPECT(got(ES_TUPLE(tcp, fds[0], &piece))))
            total += piece.size;
        EXPECT(total == size);
    }
}

/* ---------------------------------------------------------------- another owner */

/* Sends each message that it gets to the parent, as {result, Message}. */
static void tells_all(es_term parent)
{
    es_term any;
    for (;;)
        es_receive
            es_case(&any)
                es_send(parent, ES_TUPLE(result, any));
}

#define next_result_is(pattern)                  \
    __extension__({                              \
        es_term next;                            \
        bool is_it = false;                      \
        es_receive {                             \
            es_case(ES_TUPLE(result, &next))     \
                is_it = es_match(next, pattern); \
            es_after(STORY_PATIENCE_MS)          \
                is_it = false;                   \
        }                                        \
        is_it;                                   \
    })

STORY(a_new_owner_gets_the_error_and_the_end_and_no_message_of_another_stream, "")
{
    int pair[2], other[2];
    es_pid heir = es_spawn(tells_all, es_self());
    open_packets(other, ES_PACKET_1, 0);
    open_packets(pair, ES_PACKET_1, 1);
    puts_bytes(other[0], "\1o", 2);
    puts_bytes(pair[0], "\1a\2bc", 5);
    EXPECT(es_active(other[1], 1) == ES_OK && es_active(pair[1], 5) == ES_OK);
    EXPECT(stays_there(ES_TUPLE(tcp_closed, pair[1])) && stays_there(ES_TUPLE(tcp_passive, other[1])));
    EXPECT(es_fd_give(pair[1], heir) == ES_OK);
    EXPECT(next_result_is(ES_TUPLE(tcp, pair[1], "a")));
    EXPECT(next_result_is(ES_TUPLE(tcp_error, pair[1], emsgsize)));
    EXPECT(next_result_is(ES_TUPLE(tcp_closed, pair[1])));
    EXPECT(there_is(ES_TUPLE(tcp, other[1], "o")) && there_is(ES_TUPLE(tcp_passive, other[1])));
    EXPECT(!there_is(ES_ANY));
}

STORY(a_descriptor_that_cannot_be_given_stays_with_its_owner, "")
{
    int pair[2];
    es_pid heir = es_spawn(waits), far = {heir.id, 5, 1}, far_self = {es_self().id, 5, 1};
    open_packets(pair, ES_PACKET_1, 0);
    EXPECT(es_active(pair[1], 1) == ES_OK);
    EXPECT(es_fd_give(pair[1], far) == ES_ENOPROC && es_fd_give(pair[1], far_self) == ES_ENOPROC);
    EXPECT(es_fd_give(pair[1], ES_NO_PID) == ES_ENOPROC && es_fd_give(-1, heir) == ES_ENOTFOUND);
    puts_bytes(pair[0], "\1a", 2);
    EXPECT(got(ES_TUPLE(tcp, pair[1], "a")) && es_close(pair[1]) == ES_OK);
}

STORY(a_datagram_socket_is_given_too_and_closed_with_its_new_owner, "")
{
    es_address at;
    int before = descriptors_open(), fd = open_any(&at);
    es_pid heir = es_spawn(waits);
    EXPECT(es_fd_give(fd, heir) == ES_OK && es_close(fd) == ES_ENOTFOUND);
    es_send(heir, never_sent);
    wait_for_end(heir);
    EXPECT(descriptors_open() == before);
}

/* ---------------------------------------------------------------- no memory */

SIMULATED_STORY(two_ends_without_memory_are_both_closed_and_not_told, "")
{
    int before = descriptors_open();
    for (int i = 0; i < 10; i++) { /* each try has more descriptors to keep */
        int fds[2] = {-7, -7};
        es_err error = ES_ENOMEM;
        for (uint64_t n = 1; error != ES_OK && EXPECT(fds[0] == -7 && fds[1] == -7 && n < 20); n++) {
            EXPECT(descriptors_open() == before + 2 * i);
            esi_fail_after(n);
            error = i % 2 ? es_pipe(fds) : es_stream_pair(fds);
            esi_fail_stop();
        }
    }
}

SIMULATED_STORY(a_packet_without_memory_is_an_error_and_can_be_read_later, "")
{
    int pair[2];
    char byte;
    EXPECT(es_stream_pair(pair) == ES_OK);
    esi_fail_after(1);
    es_err error = es_packet(pair[1], ES_PACKET_1, 0);
    EXPECT(esi_fail_stop() && error == ES_ENOMEM && es_packet(pair[1], ES_PACKET_1, 0) == ES_OK);
    puts_bytes(pair[0], "\1a", 2);
    esi_fail_after(1);
    int64_t count = es_read_packet(pair[1], &byte, 1, soon());
    EXPECT(esi_fail_stop() && count == ES_ENOMEM && reads_packet(pair[1], "a"));
}
