/* flow.c - output that waits for its client: streaming, back-pressure, the time limits, and the last answer. */
#include "client.h"
#include "listener/progress.h"
#include "outcome.h"
#include "real_node.h"
#include "procfs.h"

ES_ATOMS(send_timeout);

enum { PART = 64 << 10, IDLE_MS = 300, SEND_TIMEOUT_MS = 2000 };

/* Returns how many of `size` bytes have come. */
static int64_t take(int fd, int64_t size)
{
    static char bytes[PART];
    int64_t left = size, count;
    while (left > 0 && (count = es_read(fd, bytes, (size_t)(left < PART ? left : PART), soon())) > 0)
        left -= count;
    return size - left;
}

/* ---- a server that streams as many parts as a line says ---- */

static es_answer stream_sent(session *self)
{
    EXPECT_INT(es_connection_flush(), 0);
    if (self->packets > 0) {
        self->packets--;
        es_connection_write(es_bytes(big, PART));
    }
    return es_ok();
}

static es_answer stream_line(session *self, es_bin line)
{
    self->packets = (int)strtol((const char *)line.data, NULL, 10);
    return es_with_timeout(stream_sent(self), line.data[0] == '+' ? IDLE_MS : ES_INFINITY);
}

ES_SERVER(stream_server, session, .init = session_init, .framing = ES_PACKET_LINE, .packet = stream_line,
          .sent = stream_sent, .call = session_call, .timeout = session_timeout,
          .terminate = session_terminate);
ES_LISTENER(streams, .server = &stream_server, LOOPBACK, .memory_limit_bytes = BIG);
ES_LISTENER(unwatched, .server = &stream_server, LOOPBACK, .send_timeout_ms = ES_INFINITY);

REAL_STORY(a_gigabyte_is_streamed_in_little_memory_also_after_the_end_of_the_input, 1, "")
{
    const long megabytes = 64 + rounds(960);
    char request[32];
    const int fd = dial(es_start(&streams, 0));
    const int64_t before = resident_bytes();
    int64_t growth = 0;
    snprintf(request, sizeof request, "%ld\n", megabytes * (BIG / PART));
    say(fd, request);
    es_shutdown(fd, SHUT_WR);
    for (long i = 0; i < megabytes && EXPECT_INT(take(fd, BIG), BIG); i++) {
        const int64_t more = resident_bytes() - before;
        growth = more > growth ? more : growth;
    }
    EXPECT_INT(rest_of(fd), 0);
    printf("%ld MiB streamed, resident memory grew by %lld KiB\n", megabytes, (long long)growth / 1024);
    if (ESI_ASAN + ESI_TSAN == 0) /* they keep freed memory; .memory_limit_bytes holds there too */
        EXPECT_COMPARE(growth, <, 20000000);
}

/* The socket never blocks, since the server itself reads at the client's end. */
static _Atomic int endless_client;

static es_answer endless_sent(session *self)
{
    char bytes[64];
    es_read(endless_client, bytes, sizeof bytes, 0);
    es_connection_write("x");
    es_connection_flush();
    (void)self;
    return es_ok();
}

SESSION_SERVER(endless_server, .framing = ES_PACKET_LINE, .sent = endless_sent);
ES_LISTENER(endless, .server = &endless_server, LOOPBACK);

STORY_WITH(an_endless_stream_leaves_turns_to_messages_packets_and_other_processes, 1, "",
           play_on_one_scheduler)
{
    endless_client = dial(es_start(&endless, es_self()));
    const es_pid server = next_server();
    say(endless_client, "go\n");
    REPEAT_UNTIL(packets_of(server) > 0, es_sleep(1));
    say(endless_client, "crash\n");
    EXPECT_EQUAL(end_reason(server), es_am_badarg);
}

/* A message that `packet` sends to its own process would come before a further turn. */
static es_answer prompt_packet(session *self, es_bin bytes)
{
    (void)self;
    es_send(es_self(), ping);
    es_connection_write(bytes);
    return es_ok();
}

static es_answer prompt_sent(session *self)
{
    self->packets++;
    return es_ok();
}

static es_answer prompt_info(session *self, es_term message)
{
    es_send(self->test, ES_TUPLE(message, self->packets));
    return es_ok();
}

ES_SERVER(prompt_server, session, .init = session_init, .packet = prompt_packet, .sent = prompt_sent,
          .info = prompt_info);
ES_LISTENER(prompt, .server = &prompt_server, LOOPBACK);

REAL_STORY(sent_needs_no_turn_of_its_own_if_the_socket_takes_the_answer, 1, "")
{
    int sent_count = 0;
    EXPECT_ECHO(dial(es_start(&prompt, es_self())), "x");
    EXPECT(got(ES_TUPLE(ping, &sent_count)));
    EXPECT_INT(sent_count, 1);
}

/* ---- a relay: a server pauses until the other one has sent its packet ---- */

typedef struct {
    es_pid other;
} relay;

static es_answer relay_init(relay *self, es_term args)
{
    (void)self;
    es_connection_pause(true);
    return session_init(&(session){0}, args);
}

static es_answer relay_packet(relay *self, es_bin bytes)
{
    es_cast(self->other, bytes);
    es_connection_pause(true);
    return es_ok();
}

static es_answer relay_cast(relay *self, es_term request)
{
    if (es_get_pid(request, &self->other))
        es_connection_pause(false);
    else
        es_connection_write(request);
    return es_ok();
}

static es_answer relay_sent(relay *self)
{
    es_cast(self->other, es_self());
    return es_ok();
}

ES_SERVER(relay_server, relay, .init = relay_init, .packet = relay_packet, .cast = relay_cast,
          .sent = relay_sent);
ES_LISTENER(relays, .server = &relay_server, LOOPBACK, .memory_limit_bytes = BIG);

LARGE_STORY(a_relay_makes_its_source_wait_for_its_sink)
{
    enum { BUFFERED_MAX = 256 * BIG };
    const es_pid listener = es_start(&relays, es_self());
    const int source = dial(listener);
    const es_pid first = next_server();
    const int sink = dial(listener);
    const es_pid second = next_server();
    int64_t *part = es_alloc(PART), count = 0;
    es_cast(second, first);
    es_cast(first, second);
    while (count < BUFFERED_MAX / PART && es_write(source, part, PART, es_deadline_in_ms(100)) == PART)
        *part = ++count;
    EXPECT_INT(es_last_error(), ES_ETIMEOUT);
    for (int64_t i = 0; i < count && EXPECT_INT(es_read_exactly(sink, part, PART, soon()), PART); i++)
        EXPECT_INT(*part, i);
}

/* ---- time limits. Those in a simulated world depend on no machine ---- */

static es_answer timed_line(session *self, es_bin line)
{
    return es_with_timeout(session_packet(self, line), IDLE_MS);
}

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
ES_SERVER(timed_server, session, .init = session_init, .framing = ES_PACKET_LINE, .packet = timed_line,
          .timeout = session_timeout, .terminate = session_terminate);
ES_LISTENER(timed, .server = &timed_server, LOOPBACK);
ES_LISTENER(strict, .server = &line_server, LOOPBACK, .send_timeout_ms = SEND_TIMEOUT_MS);
ES_LISTENER(hasty, .server = &line_server, LOOPBACK, .send_timeout_ms = 20, .linger_ms = ES_INFINITY,
            .socket.send_buffer_bytes = PART);
ES_LISTENER(lines, .server = &line_server, LOOPBACK);

static int ask_for_megabytes(const es_behaviour *listener, int count)
{
    const int fd = dial(es_start(listener, es_self()));
    for (int i = 0; i < count; i++)
        say(fd, "big\n");
    return fd;
}

REAL_STORY(a_client_that_never_reads_gets_a_reset, 1, "")
{
    const int fd = dial(es_start(&hasty, es_self()));
    say(fd, "big\nbig\nbig\nbig\n");
    EXPECT_EQUAL(end_reason(next_server()), ES_TUPLE(es_am_shutdown, send_timeout));
    await_connections(0);
    EXPECT_COMPARE(take(fd, 4L * BIG), <, 4L * BIG);
    EXPECT_INT(es_last_error(), ES_ECLOSED);
}

/* `format` has a %s for the client's address. */
static bool is_logged_with_client(int fd, const char *format)
{
    char address_text[64], expected[200];
    es_address address;
    EXPECT_INT(es_local_address(fd, &address), ES_OK);
    es_address_print(&address, address_text, sizeof address_text);
    const int prefix = (int)(strstr(format, "%s") - format);
    snprintf(expected, sizeof expected, "%.*s%s%s", prefix, format, address_text, format + prefix + 2);
    return is_logged(expected);
}

ES_LISTENER(shallow, .server = &line_server, LOOPBACK, .max_queued_bytes = BIG);
ES_LISTENER(budgeted, .server = &line_server, LOOPBACK, .max_total_queued_bytes = BIG);

static int flooded_client(const es_behaviour *listener)
{
    const int fd = dial(es_start(listener, es_self()));
    const es_pid server = next_server();
    EXPECT_INT(es_try_ask(server, flood, patience_ms(), ES_ANY), ES_OK);
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, max_queued_bytes));
    return fd;
}

LOGGED_STORY(the_warning_for_a_full_queue_names_the_client)
{
    EXPECT(is_logged_with_client(flooded_client(&shallow), "a connection (%s) exceeds .max_queued_bytes"));
}

LOGGED_STORY(the_warning_for_the_total_of_all_queues_names_the_client)
{
    EXPECT(is_logged_with_client(flooded_client(&budgeted), "a connection (%s) is closed: its"));
}

LOGGED_STORY(progress_starts_the_send_timeout_again_and_input_does_not)
{
    const int fd = ask_for_megabytes(&strict, 16);
    const es_pid server = next_server();
    for (int i = 0; i < 5; i++) {
        es_sleep(SEND_TIMEOUT_MS - 100);
        EXPECT_INT(take(fd, BIG), BIG);
    }
    const int64_t begin_ns = es_now_ns();
    es_sleep(SEND_TIMEOUT_MS - 100);
    say(fd, "a\n");
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, send_timeout));
    EXPECT_INT(seconds_since(begin_ns), SEND_TIMEOUT_MS / 1000);
    EXPECT(is_logged_with_client(fd, "a client (%s) has read nothing for .send_timeout_ms"));
}

LOGGED_STORY(the_send_timeout_spares_a_client_that_has_read_all)
{
    const int fd = ask_for_megabytes(&strict, 7);
    EXPECT_INT(take(fd, 7L * BIG), 7L * BIG);
    es_sleep(10L * SEND_TIMEOUT_MS);
    EXPECT_INT(es_timer_count(), 0);
    EXPECT_ECHO(fd, "a\n");
}

LOGGED_STORY(the_send_timeout_does_not_apply_to_output_that_the_system_has_taken)
{
    const int fd = dial(es_start(&strict, 0));
    say(fd, "a\n");
    es_sleep(10L * SEND_TIMEOUT_MS);
    say(fd, "b\n");
    EXPECT_READ(fd, "a\nb\n");
}

REAL_STORY(a_read_is_progress_although_nothing_more_is_written, 1, "")
{
    struct esi_progress progress = {0};
    int pair[2];
    EXPECT_INT(es_stream_pair(pair), ES_OK);
    say(pair[0], "abc");
    EXPECT_INT(esi_progress_stalled_ms(&progress, pair[0]), 0);
    es_sleep(2);
    EXPECT_COMPARE(esi_progress_stalled_ms(&progress, pair[0]), >, 0);
    EXPECT_READ(pair[1], "abc");
    EXPECT_INT(esi_progress_stalled_ms(&progress, pair[0]), 0);
}

LOGGED_STORY(the_send_timeout_is_30_seconds_by_default)
{
    const int64_t begin_ns = es_now_ns();
    ask_for_megabytes(&lines, 7);
    const es_pid server = next_server();
    es_sleep(29000);
    EXPECT(es_is_alive(server));
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, send_timeout));
    EXPECT_INT(seconds_since(begin_ns), 30);
}

LOGGED_STORY(without_a_send_timeout_a_client_may_pause_for_long)
{
    const int fd = dial(es_start(&unwatched, 0));
    say(fd, "200\n");
    es_sleep(100000);
    EXPECT_INT(take(fd, 200L * PART), 200L * PART);
}

ES_LISTENER(lasting, .server = &line_server, LOOPBACK, .linger_ms = ES_INFINITY);

LOGGED_STORY(the_default_send_timeout_also_ends_an_unlimited_linger)
{
    say(dial(es_start(&lasting, 0)), "last\n");
    es_sleep(29000);
    EXPECT_INT(esi_listeners_connections(), 1);
    es_sleep(2000);
    EXPECT_INT(esi_listeners_connections(), 0);
}

LOGGED_STORY(the_idle_time_does_not_run_out_while_packets_are_held_back)
{
    const int fd = ask_for_megabytes(&timed, 16);
    es_sleep(10L * IDLE_MS);
    EXPECT_INT(rest_of(fd), 16L * BIG);
    EXPECT_EQUAL(end_reason(next_server()), ES_TUPLE(es_am_shutdown, es_am_timeout));
}

LOGGED_STORY(the_idle_time_waits_for_a_stream_and_starts_again_after_it)
{
    const int fd = dial(es_start(&streams, es_self()));
    say(fd, "+200\n");
    es_sleep(10L * IDLE_MS);
    EXPECT_INT(rest_of(fd), 200L * PART);
    EXPECT_EQUAL(end_reason(next_server()), ES_TUPLE(es_am_shutdown, es_am_timeout));
}

LOGGED_STORY(the_idle_time_waits_while_the_client_reads_the_rest_of_the_output)
{
    const int fd = ask_for_megabytes(&timed, 16);
    next_server();
    for (int i = 0; i < 30; i++) {
        es_sleep(IDLE_MS / 2);
        EXPECT_INT(take(fd, BIG / 2), BIG / 2);
    }
    EXPECT_INT(info_of(es_self()).messages, 0);
}

/* ---- the last answer ---- */

static es_pid stop_with_output(const es_behaviour *kind)
{
    const es_pid listener = es_start(kind, es_self());
    say(dial(listener), "last\n");
    EXPECT_GONE(next_server());
    return listener;
}

LARGE_STORY(the_send_timeout_also_holds_after_the_server_has_stopped)
{
    stop_with_output(&hasty);
    await_connections(0);
}

REAL_STORY(a_last_answer_that_times_out_ends_with_a_reset, 1, "")
{
    const int fd = dial(es_start(&hasty, es_self()));
    say(fd, "last\n");
    EXPECT_GONE(next_server());
    await_connections(0);
    EXPECT_COMPARE(take(fd, 7L * BIG), <, 7L * BIG);
    EXPECT_INT(es_last_error(), ES_ECLOSED);
}

ES_LISTENER(single, .server = &line_server, LOOPBACK, .max_connections = 1);

LOGGED_STORY(the_last_output_counts_for_max_connections)
{
    const int64_t begin_ns = es_now_ns();
    EXPECT_ECHO(dial(stop_with_output(&single)), "a\n");
    EXPECT_INT(seconds_since(begin_ns), 30);
}

LOGGED_STORY(a_client_that_has_sent_more_keeps_its_connection_until_it_closes)
{
    const int fd = dial(es_start(&lines, es_self()));
    say(fd, "last\n");
    EXPECT_GONE(next_server());
    say(fd, "ping\n");
    EXPECT_INT(take(fd, 7L * BIG), 7L * BIG);
    es_sleep(1000);
    EXPECT_INT(esi_listeners_connections(), 1);
    es_close(fd);
    es_sleep(1000);
    EXPECT_INT(esi_listeners_connections(), 0);
}

LOGGED_STORY(the_last_output_counts_as_a_connection_for_30_seconds_but_is_no_child)
{
    es_term children = es_none();
    const es_pid listener = stop_with_output(&lines);
    es_sleep(29000);
    EXPECT_INT(es_which_children(listener, &children), ES_OK);
    EXPECT_EQUAL(children, es_nil());
    EXPECT_INT(esi_listeners_connections(), 1);
    es_sleep(1100);
    EXPECT_INT(esi_listeners_connections(), 0);
}

LOGGED_STORY(the_last_output_ends_with_its_listener_after_two_seconds)
{
    const int64_t begin_ns = es_now_ns(), processes = leftovers_now().processes;
    EXPECT_INT(es_stop_process(stop_with_output(&lines), es_am_normal, PATIENCE_MS), ES_OK);
    let_all_come_to_rest();
    EXPECT_INT(seconds_since(begin_ns), 2);
    EXPECT_INT(leftovers_now().processes, processes);
}

/* The server's socket takes the whole answer, and the client's socket only a part. */
static int stop_after_a_megabyte(void)
{
    const int fd = ask_for_megabytes(&lines, 1);
    EXPECT_INT(take(fd, 1), 1);
    EXPECT_INT(es_stop_process(next_server(), es_am_normal, PATIENCE_MS), ES_OK);
    return fd;
}

REAL_STORY(an_answer_that_is_written_but_not_delivered_survives_late_input, 1, "")
{
    const int fd = stop_after_a_megabyte();
    say(fd, "ping\n");
    EXPECT_INT(rest_of(fd), BIG - 1);
}

REAL_STORY(a_connection_ends_when_its_answer_is_delivered_although_the_client_stays, 1, "")
{
    EXPECT_INT(take(stop_after_a_megabyte(), BIG), BIG - 1);
    await_connections(0);
}

LARGE_STORY(a_client_may_complete_a_large_request_before_it_reads_the_last_answer)
{
    const int fd = dial(es_start(&lines, 0));
    say(fd, "last\n");
    for (int i = 0; i < 12; i++)
        EXPECT_INT(es_write(fd, big, BIG, soon()), BIG);
    EXPECT_INT(rest_of(fd), 7L * BIG);
}
