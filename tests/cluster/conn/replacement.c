/* replacement.c - proves which of two connections to one peer a node keeps. The node's name is greater than
 * `absent_name` and less than `peer_name`. */
#include "bounds.h"
#include "cluster/conn/connection_table.h"
#include "expect.h"
#include "steps.h"

static void expect_in_use(int fd, es_atom node)
{
    es_send(pid_at(node, 1), hello);
    EXPECT(reads_payload(fd, hello));
}

SIMULATED_STORY(an_earlier_handshake_that_finishes_late_replaces_nothing, "DST-14")
{
    struct esi_handshake h;
    join();
    const int earlier = begin_call(&h);
    const int later = connect_as(peer_name, 0);
    EXPECT_INT(es_monitor_node(peer_name, true), ES_OK);
    end_call(earlier, &h);
    EXPECT_INT(h.state, ESI_HANDSHAKE_ACK);
    EXPECT_INT(times_notified(es_am_nodedown, peer_name), 0);
    expect_in_use(later, peer_name);
}

SIMULATED_STORY(a_later_handshake_replaces_nothing_without_the_cookie, "DST-02")
{
    struct esi_handshake h;
    join();
    const int earlier = begin_call(&h);
    EXPECT_INT(meet("peer@127.0.0.1", "wrong"), -1);
    end_call(earlier, &h);
    EXPECT_INT(meet("peer@127.0.0.1", "wrong"), -1);
    expect_in_use(earlier, peer_name);
}

SIMULATED_STORY(a_connection_is_recorded_before_it_is_acknowledged, "DST-14")
{
    es_pid previous = ES_NO_PID;
    join();
    es_set_priority(ES_PRIORITY_HIGH);
    for (int i = 0; i < 30; i++) {
        EXPECT_COMPARE(meet("absent@127.0.0.1", "secret"), >=, 0);
        const es_pid conn = esi_conn_table_find(absent_name);
        EXPECT_COMPARE(conn.id, !=, 0);
        EXPECT_COMPARE(conn.id, !=, previous.id);
        previous = conn;
    }
}

SIMULATED_STORY(a_node_that_only_waits_for_a_handshake_does_not_reject_another, "DST-23")
{
    struct esi_handshake h;
    join();
    begin_call_as(absent_name, &h);
    es_send(pid_at(absent_name, 1), 1);
    settle();
    EXPECT(reads_payload(connect_as(absent_name, 0), 1));
}

SIMULATED_STORY(a_reconnect_replaces_a_connection_that_is_not_up_yet, "DST-23")
{
    const es_atom names[] = {absent_name, peer_name};
    join();
    for (int i = 0; i < 2; i++) {
        struct esi_handshake h;
        const int earlier = begin_call_as(names[i], &h);
        EXPECT_INT(es_monitor_node(names[i], true), ES_OK);
        settle();
        EXPECT_INT(es_suspend(esi_conn_table_find(names[i])), ES_OK);
        end_call(earlier, &h);
        EXPECT_INT(h.state, ESI_HANDSHAKE_DONE);
        const int later = connect_as(names[i], 0);
        EXPECT_INT(times_notified(es_am_nodedown, names[i]), 1);
        EXPECT(is_closed_within(earlier, 100));
        expect_in_use(later, names[i]);
    }
}

SIMULATED_STORY(a_reconnect_may_overtake_the_acknowledgement_of_the_previous_connection, "DST-23")
{
    struct esi_handshake h;
    join();
    const int listener = listen_as("absent");
    es_send(pid_at(absent_name, 1), 1);
    const int earlier = take_call(listener, absent_name, &h);
    esi_handshake_admit(&h, ESI_HANDSHAKE_OK);
    end_call(earlier, &h);
    EXPECT_INT(h.state, ESI_HANDSHAKE_DONE);
    const int later = connect_as(absent_name, 0);
    es_write(earlier, h.out, h.out_size, in_ms(1000));
    EXPECT(reads_payload(later, 1));
    EXPECT(is_closed_within(earlier, 100));
}

SIMULATED_STORY(a_node_does_not_dial_a_peer_that_is_reconnecting, "DST-23")
{
    struct esi_handshake h;
    const int earlier = join_and_meet();
    const int listener = listen_as("peer");
    const int later = begin_call(&h);
    es_close(earlier);
    settle();
    es_send(pid_there(), 1);
    EXPECT_INT(es_accept(listener, NULL, in_ms(3000)), ES_ETIMEOUT);
    end_call(later, &h);
    EXPECT(reads_payload(later, 1));
}

/* A peer may admit an attempt and still make its own. */
SIMULATED_STORY(the_greater_name_wins_even_if_it_admits_the_other_attempt, "DST-23")
{
    struct esi_handshake outgoing, incoming;
    join();
    const int listener = listen_as("peer");
    es_send(pid_there(), 1);
    const int loser = take_call(listener, peer_name, &outgoing);
    const int winner = begin_call(&incoming);
    esi_handshake_admit(&outgoing, ESI_HANDSHAKE_OK);
    es_write(loser, outgoing.out, outgoing.out_size, in_ms(1000));
    settle();
    end_call(winner, &incoming);
    EXPECT(!take_step(loser, &outgoing));
    EXPECT(reads_payload(winner, 1));
}

SIMULATED_STORY(a_silent_caller_only_delays_an_outgoing_attempt, "DST-23")
{
    struct esi_handshake outgoing, incoming;
    join();
    const int listener = listen_as("peer");
    es_send(pid_there(), 1);
    const int fd = take_call(listener, peer_name, &outgoing);
    const int silent = begin_call(&incoming);
    admit(fd, &outgoing, ESI_HANDSHAKE_OK);
    EXPECT(reads_payload(fd, 1));
    end_call(silent, &incoming);
    expect_in_use(fd, peer_name);
}

/* The exit needs several time slices to fire so many monitors. */
SHORT_STORY(a_killed_connection_process_gets_no_signal_after_its_first_notice)
{
    struct esi_handshake h;
    const int lost = join_and_meet();
    const int listener = listen_as("peer");
    for (int i = 0; i < 5000; i++) {
        es_monitor(pid_there());
        es_drop(next_signal(lost));
    }
    es_set_priority(ES_PRIORITY_HIGH);
    es_send_exit(esi_conn_table_find(peer_name), es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, es_am_noconnection)));
    es_send(pid_there(), 1);
    const int fd = take_call(listener, peer_name, &h);
    if (!EXPECT_COMPARE(fd, >=, 0))
        return;
    admit(fd, &h, ESI_HANDSHAKE_OK);
    EXPECT(reads_payload(fd, 1));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
