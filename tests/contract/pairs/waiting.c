/* waiting.c - the time of a state, and es_alt_conversation(). */
#define ES_STRICT_CONTRACTS
#include "../pairs.h"
#include "typed.h"
#include "booking.h"

static booking_server_Held *grant(booking_server_Start *s, bool is_crossed)
{
    for (;;) {
        booking_server_Start_RECV(s, m)
            ES_ON(Ask, next) {
                WANT(m.Ask.seats == 2);
                if (is_crossed && !pair_machines) /* a real node may be too slow for the time of Held */
                    WANT(pair_is_ready_within(next, PAIR_PATIENCE_MS));
                return booking_server_Deciding_send_Granted(next, 7, es_lend(ES_TUPLE("ticket")));
            }
            ES_ON(TIMEOUT, next)
                s = next;
            ES_ON(PEER_GONE)
                es_exit(es_am_error);
        ES_ON_END
    }
}

/* NULL: the time of the state is over. */
static booking_server_Held *poll_held(booking_server_Held *s, int64_t timeout_ms)
{
    booking_server_Held_RECV_WAIT(s, m, timeout_ms)
        ES_ON(NOTHING, next)
            return next;
        ES_ON(TIMEOUT)
            return NULL;
        ES_ON(Withdraw, next)
            booking_server_Withdrawing_send_Withdrawn(next, 1);
        ES_ON(Pay)
            WANT(false);
        ES_ON(PEER_GONE)
            WANT(false);
    ES_ON_END
    return NULL;
}

/* Asks until the server has ended. */
static void never_pays(es_pid peer)
{
    booking_to_client m;
    for (void *s; (s = CONNECT(booking, peer));) {
        s = NEXT(booking, ESI_CLIENT, Deciding, booking_client_Start_send_Ask(s, 2), m, Granted);
        WANT(RECEIVE(booking, ESI_CLIENT, Held, s, ES_INFINITY) == ESI_TALK_GONE);
    }
}

static void polls(es_pid peer)
{
    (void)peer;
    for (int64_t wait_ms = 0; wait_ms <= 300; wait_ms += pair_machines ? 30 : 300) {
        booking_server_Held *s = grant(ACCEPT(booking), false);
        const int64_t begin_ns = es_now_ns();
        es_sleep(100);
        while ((s = poll_held(s, wait_ms)))
            es_sleep(1);
        WANT_IF_SIMULATED(ms_since(begin_ns) >= 199 && ms_since(begin_ns) < 210);
    }
}

PAIR(the_time_of_a_state_counts_from_its_entry_however_the_side_waits, never_pays, polls);

static void waits_beside_a_timer(es_pid peer)
{
    (void)peer;
    for (uint32_t pause_ms = 0; pause_ms <= 900; pause_ms += 900) {
        booking_server_Held *s = grant(ACCEPT(booking), false);
        const int64_t begin_ns = es_now_ns();
        while (s)
            es_pri_alt
            {
                es_alt_conversation(s) WANT(!(s = poll_held(s, 0)));
                es_alt_from(es_tick() + pause_ms) es_sleep(1);
            }
        WANT_IF_SIMULATED(ms_since(begin_ns) >= 199 && ms_since(begin_ns) < 210);
    }
}

PAIR(a_guard_is_ready_when_the_time_of_its_state_is_over_also_beside_a_busy_one, never_pays,
     waits_beside_a_timer);

static void waits_through_three_timeouts(es_pid peer)
{
    note_client_Saving *s = note_client_Open_send_Write(CONNECT(note, peer));
    const int64_t begin_ns = es_now_ns();
    int64_t timeouts = 0;
    while (s) {
        note_client_Saving_RECV_WAIT(s, m, 15)
            ES_ON(NOTHING, next)
                s = next;
            ES_ON(TIMEOUT, next) {
                s = next;
                if (++timeouts == 3)
                    pair_notify(peer);
                WANT_IF_SIMULATED((ms_since(begin_ns) + 1) / 10 == 5 * timeouts);
            }
            ES_ON(Stored)
                s = NULL;
            ES_ON(PEER_GONE)
                WANT(false);
        ES_ON_END
    }
}

static void answers_late(es_pid peer)
{
    (void)peer;
    note_to_server m;
    void *s = NEXT(note, ESI_SERVER, Open, ACCEPT(note), m, Write);
    pair_wait();
    note_server_Saving_send_Stored(s);
}

PAIR(a_timeout_that_stays_in_its_state_begins_the_time_again, waits_through_three_timeouts, answers_late);

static void waits_with_each_limit(es_pid peer)
{
    static const int64_t limits_ms[] = {0, 19, 20, 21, ES_INFINITY};
    for (int i = 0; i < 5; i++) {
        const int64_t connect_ns = es_now_ns();
        void *s = CONNECT(hasty, peer);
        const int64_t begin_ns = es_now_ns();
        const unsigned result = RECEIVE(hasty, ESI_CLIENT, Start, s, limits_ms[i]);
        WANT(result == (s ? ESI_TALK_NOTHING : ESI_TALK_TIMEOUT) && (i < 2 || !s));
        /* Between nodes the state is entered before the relay starts, and so before `begin_ns`. */
        const int64_t took_ms = ms_since(begin_ns);
        const int64_t earlier_ms = i < 2 ? limits_ms[i] : 20;
        if (pair_machines == 2 && !s) {
            WANT_IF_SIMULATED(took_ms <= earlier_ms);
            WANT_IF_SIMULATED(ms_since(connect_ns) >= 20);
        } else {
            WANT_IF_SIMULATED((s != NULL) == (i < 2));
            WANT_IF_SIMULATED(took_ms == earlier_ms);
        }
        esi_talk_close(s);
    }
}

static void never_answers(es_pid peer)
{
    (void)peer;
    for (int i = 0; i < 5; i++) {
        void *s = ACCEPT(hasty);
        WANT(RECEIVE(hasty, ESI_SERVER, Start, s, ES_INFINITY) == ESI_TALK_GONE);
    }
}

PAIR(the_earlier_of_the_callers_time_and_that_of_the_state_counts, waits_with_each_limit, never_answers);

/* The delays decide whether the loser comes before the es_alt, or while that waits. */
static void withdraws(es_pid peer)
{
    booking_client_Withdrawing *s =
        booking_client_Deciding_send_Withdraw(booking_client_Start_send_Ask(CONNECT(booking, peer), 2));
    es_sleep(pair_delay_ms[ESI_CLIENT]);
    WANT(!pair_is_ready_within(s, 120));
    pair_notify(peer);
    WANT(pair_is_ready_within(s, PAIR_PATIENCE_MS));
    booking_client_Withdrawing_RECV_WAIT(s, m, 0)
        ES_ON(Withdrawn)
            WANT(m.Withdrawn.fee == 1);
        ES_ON(NOTHING, next)
            booking_client_Withdrawing_close(next), WANT(false);
        ES_ON(PEER_GONE)
            WANT(false);
    ES_ON_END
}

static void grants_and_yields(es_pid peer)
{
    (void)peer;
    booking_server_Start *s = ACCEPT(booking);
    es_sleep(pair_delay_ms[ESI_SERVER]);
    booking_server_Held *held = grant(s, true);
    pair_wait();
    WANT(!poll_held(held, 0));
}

PAIR(a_message_that_has_lost_a_race_makes_no_guard_ready, withdraws, grants_and_yields);
