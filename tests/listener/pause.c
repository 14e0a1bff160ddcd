/* pause.c - a client that leaves while its connection is paused. */
#include "client.h"
#include "platform/os.h"

ES_ATOMS(hold);

/* A message pauses it, too. It outlives the end of its input. */
static es_answer waiter_cast(session *self, es_term request)
{
    (void)self, (void)request;
    es_connection_pause(true);
    return es_ok();
}

static es_answer waiter_closed(session *self)
{
    es_send(self->test, closed);
    return es_ok();
}

SESSION_SERVER(waiter, .framing = ES_PACKET_LINE, .cast = waiter_cast, .closed = waiter_closed);
ES_LISTENER(patient, .server = &waiter, LOOPBACK, .max_connections = 1);
ES_LISTENER(strict, .server = &waiter, LOOPBACK, .max_connections = 1, .stops_with_client = true);

static es_pid server;

static int paused_client(es_pid listener)
{
    const int fd = dial(listener);
    server = next_server();
    EXPECT_ECHO(fd, "pause\n");
    return fd;
}

static void reset(int fd)
{
    const struct linger linger = {.l_onoff = 1};
    esi_enter();
    const int result = esi_os_setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
    esi_leave();
    EXPECT_INT(result, 0);
    es_close(fd);
}

static void expect_stopped_as_closed(void)
{
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, closed));
}

STORY(a_reset_stops_a_paused_server_and_frees_its_slot, "")
{
    const es_pid listener = es_start(&patient, es_self());
    for (int i = 0; i < 2; i++) {
        reset(paused_client(listener));
        expect_stopped_as_closed();
    }
}

STORY(a_reset_after_the_end_of_the_input_stops_a_paused_server, "")
{
    const int fd = dial(es_start(&patient, es_self()));
    server = next_server();
    es_shutdown(fd, SHUT_WR);
    EXPECT(got(closed));
    es_cast(server, hold);
    packets_of(server);
    reset(fd);
    expect_stopped_as_closed();
}

/* The first line is in the connection's buffer in one round, and still in the socket in the other. */
STORY(a_server_that_has_input_left_handles_it_after_a_reset, "")
{
    const es_pid listener = es_start(&patient, es_self());
    for (int is_in_socket = 0; is_in_socket < 2; is_in_socket++) {
        const int fd = dial(listener);
        server = next_server();
        say(fd, is_in_socket ? "pause\n" : "pause\ncrash\n");
        EXPECT_READ(fd, "pause\n");
        say(fd, is_in_socket ? "crash\n" : "");
        es_sleep(50); /* a reset drops what is still on the simulated network */
        reset(fd);
        es_sleep(50); /* nothing must happen */
        EXPECT_INT(es_try_ask(server, resume, patience_ms(), 1), ES_OK);
        EXPECT_EQUAL(end_reason(server), es_am_badarg);
    }
}

STORY(a_half_closed_client_gets_its_late_reply_by_default, "")
{
    const int fd = paused_client(es_start(&patient, es_self()));
    es_shutdown(fd, SHUT_WR);
    es_sleep(50); /* nothing must happen */
    EXPECT_INT(es_try_ask(server, "late", patience_ms(), 1), ES_OK);
    EXPECT_READ(fd, "<late>");
    reset(fd);
    expect_stopped_as_closed();
}

STORY(with_the_field_a_close_or_a_reset_stops_it_despite_further_input, "")
{
    const es_pid listener = es_start(&strict, es_self());
    for (int is_reset = 0; is_reset < 2; is_reset++) {
        const int fd = paused_client(listener);
        say(fd, "crash\n");
        if (is_reset)
            reset(fd);
        else
            es_close(fd);
        expect_stopped_as_closed();
    }
}

STORY(with_the_field_a_server_stops_if_it_pauses_after_its_client_has_left, "")
{
    const int fd = dial(es_start(&strict, es_self()));
    server = next_server();
    es_close(fd);
    EXPECT(got(closed));
    packets_of(server);
    es_cast(server, hold);
    expect_stopped_as_closed();
}
