/* connection.c - the input and output of a listener's servers. */
#include "client.h"
#include "outcome.h"

/* A packet is "SIZE:" and so many bytes. */
static int64_t counted_frame(session *self, es_bin bytes)
{
    int64_t size = 0;
    (void)self;
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] == '!')
            es_exit(es_am_badarg);
        if (bytes.data[i] == ':')
            return size + (int64_t)i + 1;
        if (bytes.data[i] < '0' || bytes.data[i] > '9')
            return -1;
        size = 10 * size + bytes.data[i] - '0';
    }
    return 0;
}

static es_answer session_closed(session *self)
{
    es_connection_printf("%0300d", self->packets);
    return es_ok();
}

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
SESSION_SERVER(counted_server, .frame = counted_frame);
SESSION_SERVER(header_server, .framing = ES_PACKET_1);
SESSION_SERVER(raw_server, .closed = session_closed);
ES_LISTENER(lines, .server = &line_server, LOOPBACK, .max_packet_bytes = 16, .linger_ms = ES_INFINITY);
ES_LISTENER(counted, .server = &counted_server, LOOPBACK, .max_packet_bytes = 9000);
ES_LISTENER(headers, .server = &header_server, LOOPBACK);
ES_LISTENER(raw, .server = &raw_server, LOOPBACK);
ES_LISTENER(impatient, .server = &line_server, LOOPBACK, .linger_ms = 10, .max_connections = 1);

static es_pid listener, server;

static int connected(const es_behaviour *kind)
{
    listener = es_start(kind, es_self());
    const int fd = dial(listener);
    server = next_server();
    return fd;
}

STORY(lines_are_answered_until_the_client_sends_no_more, "")
{
    const int fd = connected(&lines);
    say(fd, "a\nb\nc");
    EXPECT_READ(fd, "a\nb\n");
    EXPECT_INT(es_try_ask(server, "news", PATIENCE_MS, 2), ES_OK);
    EXPECT_READ(fd, "<news>");
    es_shutdown(fd, SHUT_WR);
    EXPECT_READ(fd, "c");
    EXPECT_INT(rest_of(fd), 0);
    EXPECT_EQUAL(end_reason(server), es_am_normal);
}

STORY(packets_are_the_same_however_the_stream_is_cut, "")
{
    enum { PACKETS = 600 };
    const int fd = connected(&counted);
    char *sent = es_alloc(BIG), *got = es_alloc(BIG);
    size_t size = 0;
    for (int i = 0; i < PACKETS; i++) {
        const int length = 3 + (int)(es_random() % (i % 200 ? 9 : 8900));
        size += (size_t)sprintf(sent + size, "%d:%*d", length, length, i);
    }
    for (size_t at = 0, part; at < size; at += part) {
        size_t part_max = size - at < 9 ? 1 : 9;
        if (es_random() % 4 == 0 && size - at >= 5000)
            part_max = 5000;
        part = 1 + es_random() % part_max;
        EXPECT_INT(es_write(fd, sent + at, part, soon()), (int64_t)part);
        es_yield();
    }
    EXPECT_INT(es_read_exactly(fd, got, size, soon()), (int64_t)size);
    EXPECT_INT(memcmp(sent, got, size), 0);
    EXPECT_INT(es_try_ask(server, ping, PATIENCE_MS, (int)PACKETS), ES_OK);
}

STORY(bad_input_ends_its_connection_after_the_earlier_answers, "")
{
    int fd = connected(&counted);
    say(fd, "1:a?");
    EXPECT_READ(fd, "1:awhat?");
    EXPECT_INT(rest_of(fd), 0);
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, bad_packet));
    fd = dial(listener);
    say(fd, "1:a!");
    EXPECT_INT(rest_of(fd), 3);
    EXPECT_EQUAL(end_reason(next_server()), es_am_badarg);
    say(dial(listener), "8996:");
    EXPECT_EQUAL(end_reason(next_server()), ES_TUPLE(es_am_shutdown, max_packet_bytes));
    for (int i = 0, zeros = dial(listener); i < 901; i++)
        say(zeros, "0000000000");
    EXPECT_EQUAL(end_reason(next_server()), ES_TUPLE(es_am_shutdown, max_packet_bytes));
    say(connected(&lines), "seventeen letters");
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, max_packet_bytes));
}

STORY(the_pieces_of_a_write_get_one_header, "")
{
    const int fd = connected(&headers);
    EXPECT_ECHO(fd, "\2hi");
    es_drop(es_call(server, "x", PATIENCE_MS));
    EXPECT_READ(fd, "\3<x>");
    EXPECT_INT(es_try_ask(server, flood, PATIENCE_MS, (int)ES_ERANGE), ES_OK);
    EXPECT_INT(rest_of(fd), 0); /* not even what terminate writes */
}

STORY(a_server_may_write_after_the_end_of_its_input, "")
{
    char text[300];
    const int fd = connected(&raw);
    EXPECT_ECHO(fd, "x");
    es_shutdown(fd, SHUT_WR);
    EXPECT_INT(es_read_exactly(fd, text, sizeof text, soon()), sizeof text);
    EXPECT_INT(text[299], '1');
    es_drop(es_call(server, "late", PATIENCE_MS));
    EXPECT_READ(fd, "<late>");
    es_close(fd);
    REPEAT_UNTIL(es_try_ask(server, "lost", PATIENCE_MS, ES_ANY) != ES_OK, es_sleep(1));
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, closed));
}

LARGE_STORY(a_client_that_does_not_read_waits_and_its_server_does_not)
{
    const int fd = connected(&lines);
    for (int i = 0; i < 24; i++)
        say(fd, "big\n");
    es_shutdown(fd, SHUT_WR);
    REPEAT_UNTIL(packets_of(server) >= 4, es_sleep(1));
    EXPECT_COMPARE(packets_of(server), <, 24);
    EXPECT_INT(rest_of(fd), 24L * BIG);
}

LARGE_STORY(output_beyond_the_limit_ends_the_connection)
{
    connected(&lines);
    EXPECT_INT(es_try_ask(server, flood, PATIENCE_MS, (int)ES_EFULL), ES_OK);
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, max_queued_bytes));
}

LARGE_STORY(the_last_output_arrives_after_the_server_has_ended)
{
    const int fd = connected(&lines);
    say(fd, "last\n");
    EXPECT_GONE(server);
    say(fd, "unread\n");
    EXPECT_INT(rest_of(fd), 7L * BIG);
}

LARGE_STORY(the_last_output_is_dropped_after_its_time)
{
    say(connected(&impatient), "last\n");
    EXPECT_ECHO(dial(listener), "next\n");
}

STORY(a_paused_server_gets_no_packets, "")
{
    const int fd = connected(&lines);
    say(fd, "pause\na\n");
    EXPECT_READ(fd, "pause\n");
    EXPECT_INT(es_try_ask(server, resume, PATIENCE_MS, 1), ES_OK);
    EXPECT_READ(fd, "a\n");
}

STORY(a_callback_may_be_left_or_receive_any_message, "")
{
    const int fd = connected(&lines);
    say(fd, "leave\ncontinue\na\nleave\n");
    EXPECT_READ(fd, "leave\ncontinue\n2\na\nleave\n");
    EXPECT_ECHO(fd, "receive\n");
    EXPECT_ECHO(fd, "b\n");
    EXPECT_ECHO(fd, "c\n");
}

STORY(a_part_of_a_packet_does_not_end_the_idle_time, "")
{
    const int fd = connected(&lines);
    EXPECT_ECHO(fd, "idle\n");
    say(fd, "a");
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, es_am_timeout));
}

static void writes_without_a_connection(void)
{
    es_connection_write("lost");
}

LOGGED_STORY(a_write_by_another_process_is_reported)
{
    es_spawn(writes_without_a_connection);
    EXPECT(is_logged("{badarg,connection}"));
    EXPECT(is_logged("send a message to the connection's server"));
}

LOGGED_STORY(a_packet_that_the_frame_function_refuses_is_logged)
{
    es_sleep(5000); /* virtual time. Earlier worlds have used the log's limit for their first second */
    say(connected(&counted), "?");
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, bad_packet));
    EXPECT(is_logged("closed with bad_packet: .frame has rejected its input"));
}

LOGGED_STORY(a_crash_report_shows_the_input_of_the_callback)
{
    say(connected(&lines), "a\ncrash\nb\n");
    EXPECT_GONE(server);
    EXPECT(is_logged(esi_node.is_sim ? "while handling  {packet,<<\"crash\\n\">>}"
                                     : "while handling  {packet,<<6 bytes>>}"));
    say(connected(&counted), "1:a2!");
    EXPECT_GONE(server);
    EXPECT(is_logged(esi_node.is_sim ? "while handling  {frame,<<\"2!\">>}"
                                     : "while handling  {frame,<<2 bytes>>}"));
}

/* A turn handles 128 packets, and a read takes between 2 and 66 KiB. */
LARGE_STORY(a_burst_beyond_a_turn_or_a_read_is_answered_without_further_input)
{
    static const size_t sizes[] = {127, 128, 129, 2049, 4097, 66 * 1024 + 1};
    char *bytes = memset(es_alloc(BIG), '\n', BIG);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        const int fd = connected(&lines);
        EXPECT_INT(es_write(fd, bytes, sizes[i], soon()), (int64_t)sizes[i]);
        EXPECT_INT(es_read_exactly(fd, bytes, sizes[i], soon()), (int64_t)sizes[i]);
    }
}

static es_answer writer_packet(session *self, es_bin request)
{
    (void)self;
    if (is(request, "atom"))
        es_connection_write(es_from_atom(ping));
    if (is(request, "fail")) {
        EXPECT_INT(es_connection_write(es_bytes(big, BIG)), ES_EFULL);
        EXPECT_INT(es_connection_write("x"), ES_ECLOSED);
        EXPECT_INT(es_connection_flush(), ES_ECLOSED);
    }
    EXPECT(!es_connection_tls());
    es_connection_write("a\0b");
    es_connection_printf("%256d", 7); /* one byte more than its buffer on the stack takes */
    return es_ok();
}

ES_ATOMS(connection_write);
ES_SERVER(writer_server, session, .init = session_init, .framing = ES_PACKET_4, .packet = writer_packet,
          .terminate = session_terminate);
ES_LISTENER(writers, .server = &writer_server, LOOPBACK, .max_queued_bytes = 1000);

static int ask_writer(es_bin request)
{
    const int fd = connected(&writers);
    EXPECT_INT(es_packet(fd, ES_PACKET_4, 2L * BIG), ES_OK);
    es_write_packet(fd, request.data, request.size, soon());
    return fd;
}

LARGE_STORY(a_packet_has_a_mebibyte_at_most_and_each_write_is_one_packet)
{
    char answer[300];
    const int fd = ask_writer(es_bytes(big, BIG));
    EXPECT_INT(es_read_packet(fd, answer, sizeof answer, soon()), 1);
    EXPECT_INT(es_read_packet(fd, answer, sizeof answer, soon()), 256);
    EXPECT_INT(answer[255], '7');
    ask_writer(es_bytes(es_alloc(BIG + 1), BIG + 1));
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, max_packet_bytes));
}

STORY(nothing_is_written_after_an_error_or_a_wrong_piece, "")
{
    EXPECT_INT(rest_of(ask_writer(es_bytes("fail", 4))), 0);
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, max_queued_bytes));
    EXPECT_INT(rest_of(ask_writer(es_bytes("atom", 4))), 0);
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_badarg, connection_write));
}
