/* ending.c - how a conversation begins and ends, and which reason the other side gets. */
#include <engset/cluster.h>
#include "../pairs.h"
#include "tcp.h"
#include "typed.h"

ES_ATOMS(cause, cashier);

static void ends_with_its_client(es_pid peer)
{
    void *s = ACCEPT(tcp);
    WANT(RECEIVE(tcp, ESI_SERVER, Ready, s, ES_INFINITY) == ESI_TALK_GONE && !s);
    pair_notify(peer);
    es_exit(es_peer_reason());
}

static void closes(es_pid peer)
{
    tcp_client_Ready_close(CONNECT(tcp, peer));
    pair_wait();
    es_exit(cause);
}

PAIR_ENDING(a_side_that_closes_lives_on_and_the_reason_is_normal, closes, ends_with_its_client, "cause",
            "normal");

static void exits(es_pid peer)
{
    if (CONNECT(tcp, peer))
        es_exit(ES_TUPLE(cause, 1));
}

PAIR_ENDING(the_reason_of_a_client_reaches_the_server, exits, ends_with_its_client, "{cause,1}", "{cause,1}");

static void receives_in_another_state(es_pid peer)
{
    void *s = CONNECT(tcp, peer);
    RECEIVE(tcp, ESI_CLIENT, ConnResult, s, 0);
}

#define BREACH "{protocol,tcp,'Ready',['Connect','Close'],'receive'}"
PAIR_ENDING(both_sides_get_the_reason_of_a_breach, receives_in_another_state, ends_with_its_client, BREACH,
            BREACH);

static void ends_with_its_server(es_pid peer)
{
    void *s = tcp_client_Ready_send_Connect(CONNECT(tcp, peer), 1, 80);
    WANT(RECEIVE(tcp, ESI_CLIENT, ConnResult, s, ES_INFINITY) == ESI_TALK_GONE && !s);
    es_exit(es_peer_reason());
}

static void accepts_and_exits(es_pid peer)
{
    (void)peer;
    if (ACCEPT(tcp))
        es_exit(ES_TUPLE(cause, 2));
}

PAIR_ENDING(the_reason_of_a_server_that_never_receives_reaches_the_client, ends_with_its_server,
            accepts_and_exits, "{cause,2}", "{cause,2}");

static void receives_and_exits(es_pid peer)
{
    (void)peer;
    tcp_to_server m;
    NEXT(tcp, ESI_SERVER, Ready, ACCEPT(tcp), m, Connect);
    es_exit(es_am_kill);
}

PAIR_ENDING(the_reason_of_a_server_that_owes_an_answer_reaches_the_client, ends_with_its_server,
            receives_and_exits, "kill", "kill");

static void sends_and_exits_when_notified(es_pid peer)
{
    upload_client_Blocks *s = CONNECT(upload, peer);
    pair_wait();
    WANT(upload_client_Blocks_send_Block(s, 0, es_nil()));
    pair_wait();
}

static void waits_by_guards(es_pid peer)
{
    void *s = ACCEPT(upload);
    const int64_t begin_ns = es_now_ns();
    WANT(RECEIVE(upload, ESI_SERVER, Blocks, s, 70) == ESI_TALK_NOTHING);
    WANT_IF_SIMULATED(ms_since(begin_ns) == 70);
    for (int i = 0; i < 2; i++) {
        WANT(!pair_is_ready_within(NULL, 0) && !pair_is_ready_within(s, 0) && !pair_is_ready_within(s, 5));
        pair_notify(peer);
        WANT(pair_is_ready_within(s, PAIR_PATIENCE_MS) && pair_is_ready_within(s, 0));
        WANT(RECEIVE(upload, ESI_SERVER, Blocks, s, 0) == (i ? ESI_TALK_GONE : 0));
    }
}

PAIR(a_guard_leaves_the_message_for_the_receive_and_sees_the_end_of_the_peer, sends_and_exits_when_notified,
     waits_by_guards);

static void closes_one_and_exits_in_another(es_pid peer)
{
    upload_client_Blocks_close(CONNECT(upload, peer));
    esi_talk_close(NULL);
    if (upload_client_Blocks_send_Block(CONNECT(upload, peer), 0, es_nil()))
        es_exit(ES_TUPLE(cause, 3));
}

static void reads_both_reasons(es_pid peer)
{
    void *closed = ACCEPT(upload), *s = ACCEPT(upload);
    const es_ref ref = es_monitor(peer);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
            WANT(es_is(es_peer_reason(), es_am_normal));
    WANT(RECEIVE(upload, ESI_SERVER, Blocks, s, ES_INFINITY) == 0);
    WANT(RECEIVE(upload, ESI_SERVER, Blocks, s, ES_INFINITY) == ESI_TALK_GONE);
    for (int i = 0; i < 2; i++)
        WANT(es_match(es_peer_reason(), ES_TUPLE(cause, 3)));
    WANT(RECEIVE(upload, ESI_SERVER, Blocks, closed, ES_INFINITY) == ESI_TALK_GONE);
    WANT(es_is(es_peer_reason(), es_am_normal));
}

PAIR_ENDING(the_reason_is_that_of_the_last_peer_that_was_gone, closes_one_and_exits_in_another,
            reads_both_reasons, "{cause,3}", "normal");

static void calls_by_name(es_pid peer)
{
    (void)peer;
    es_term node;
    es_receive
        es_case(ES_TUPLE(cashier, &node))
            tcp_client_Ready_close(tcp_connect(es_lend(ES_TUPLE(cashier, node)), PAIR_PATIENCE_MS));
}

static void has_a_name(es_pid peer)
{
    WANT(es_register(cashier, es_self()) == ES_OK);
    es_send(peer, ES_TUPLE(cashier, es_node_name()));
    ends_with_its_client(peer);
}

PAIR(a_server_may_be_called_by_its_name_and_node, calls_by_name, has_a_name);

static void gives_up(es_pid peer)
{
    const es_ref ref = es_monitor(peer);
    const int64_t begin_ns = es_now_ns();
    WANT(!tcp_connect(es_lend(ES_T(peer)), 100) && es_last_error() == ES_ETIMEOUT);
    /* While a segment is on its way between two nodes, the simulator may let time pass between two steps. */
    const int64_t took_ms = ms_since(begin_ns), slack_ms = pair_machines == 2 ? 10 : 0;
    WANT_IF_SIMULATED(took_ms >= 100);
    WANT_IF_SIMULATED(took_ms <= 100 + slack_ms);
    pair_notify(peer);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
            WANT(!CONNECT(tcp, peer) && es_last_error() == ES_ECLOSED && strstr(es_last_detail(), "noproc"));
}

/* Only the client's node knows that the client waits no more. */
static void accepts_late(es_pid peer)
{
    pair_wait();
    void *s = ACCEPT(tcp);
    WANT(peer.node == 0 ? !s : RECEIVE(tcp, ESI_SERVER, Ready, s, ES_INFINITY) == ESI_TALK_GONE);
}

PAIR(a_server_that_is_late_or_missing_gives_no_conversation, gives_up, accepts_late);
