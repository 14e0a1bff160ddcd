/* waiting.c - the time of a state, es_alt_conversation() after a race, and an endpoint of the wrong side. */
#define ES_STRICT_CONTRACTS
#include "quiet.h"
#include "story.h"
#include "booking.h"

ES_ATOMS(wrong_side);

static int64_t ms_since(int64_t begin_ns)
{
    return (es_now_ns() - begin_ns) / 1000000;
}

static booking_server_Held *grant(booking_server_Start *s)
{
    for (;;)
        booking_server_Start_RECV(s, m)
            ES_ON(Ask, next) {
                EXPECT(m.Ask.seats == 2);
                return booking_server_Deciding_send_Granted(next, 7, es_lend(ES_TUPLE("ticket")));
            }
            ES_ON(TIMEOUT, next)
                s = next;
            ES_ON(PEER_GONE)
                es_exit(es_am_error);
        ES_ON_END
}

        /* The client stays, and never pays. */
        static booking_server_Held *unpaid(void)
        {
            booking_client_Start *c;
            booking_server_Start *s;
            booking_new(&c, &s);
            EXPECT(booking_client_Start_send_Ask(c, 2) != NULL);
            return grant(s);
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
                    EXPECT(false);
                ES_ON(PEER_GONE)
                    EXPECT(false);
            ES_ON_END
            return NULL;
        }

        SIMULATED_STORY(the_time_of_a_state_counts_from_its_entry_however_the_side_waits, "")
        {
            for (int64_t wait_ms = 0; wait_ms <= 300; wait_ms += 30) {
                booking_server_Held *s = unpaid();
                const int64_t begin_ns = es_now_ns();
                es_sleep(100);
                while (ms_since(begin_ns) < 1000 && (s = poll_held(s, wait_ms)))
                    es_sleep(1);
                EXPECT(ms_since(begin_ns) >= 199 && ms_since(begin_ns) < 210);
            }
        }

        SIMULATED_STORY(a_guard_is_ready_when_the_time_of_its_state_is_over_also_beside_a_busy_one, "")
        {
            for (uint32_t pause_ms = 0; pause_ms <= 900; pause_ms += 900) {
                booking_server_Held *s = unpaid();
                const int64_t begin_ns = es_now_ns();
                while (s && ms_since(begin_ns) < 500)
                    es_pri_alt
                    {
                        es_alt_conversation(s) EXPECT(!(s = poll_held(s, 0)));
                        es_alt_from(es_tick() + pause_ms) es_sleep(1);
                    }
                EXPECT(ms_since(begin_ns) >= 199 && ms_since(begin_ns) < 210);
            }
        }

        SIMULATED_STORY(a_timeout_that_stays_in_its_state_begins_the_time_again, "")
        {
            booking_client_Start *c;
            booking_server_Start *s;
            int timeouts = 0;
            booking_new(&c, &s);
            for (const int64_t begin_ns = es_now_ns(); ms_since(begin_ns) < 3500 && timeouts < 9;)
                booking_server_Start_RECV_WAIT(s, m, 300)
                    ES_ON(NOTHING, next)
                        s = next;
                    ES_ON(TIMEOUT, next)
                        s = next, timeouts++;
                    ES_ON(Ask, next)
                        booking_server_Deciding_close(next), es_exit(es_am_error);
                    ES_ON(PEER_GONE)
                        es_exit(es_am_error);
            ES_ON_END EXPECT(timeouts == 3);
        }

        static void grants_and_yields_when_told(booking_server_Start *s)
        {
            es_sleep(10);
            booking_server_Held *held = grant(s);
            EXPECT(got(go) && !poll_held(held, 0));
        }

        /* The message comes before the es_alt, or while that waits. */
        SIMULATED_STORY(a_message_that_has_lost_a_race_makes_no_guard_ready, "")
        {
            for (int pause_ms = 0; pause_ms <= 20; pause_ms += 20) {
                booking_client_Start *c;
                booking_server_Start *s;
                int turns = 0;
                booking_new(&c, &s);
                booking_client_Withdrawing *w =
                    booking_client_Deciding_send_Withdraw(booking_client_Start_send_Ask(c, 2));
                const es_pid server = es_spawn(grants_and_yields_when_told, s);
                es_sleep(pause_ms);
                for (bool is_ready = false; !is_ready && turns < 9; turns++)
                    es_alt {
                        es_alt_conversation(w) is_ready = true;
                        es_alt_after(50) es_send(server, go);
                    }
                booking_client_Withdrawing_RECV_WAIT(w, m, 0)
                    ES_ON(Withdrawn)
                        EXPECT(turns == 2 && m.Withdrawn.fee == 1);
                    ES_ON(NOTHING, next)
                        booking_client_Withdrawing_close(next), EXPECT(false);
                    ES_ON(PEER_GONE)
                        EXPECT(false);
                ES_ON_END
            }
        }

        static void asks(void *end)
        {
            booking_client_Deciding_close(booking_client_Start_send_Ask(end, 2));
        }

        static void grants(void *end)
        {
            booking_server_Held_close(grant(end));
        }

        STORY(an_endpoint_of_the_wrong_side_ends_its_user, "")
        {
            booking_client_Start *c;
            booking_server_Start *s;
            es_ref monitors[2];
            booking_new(&c, &s);
            es_spawn_monitor(&monitors[0], asks, (void *)s);
            es_spawn_monitor(&monitors[1], grants, (void *)c);
            for (int i = 0; i < 2; i++)
                EXPECT(got_down(monitors[i], ES_ANY,
                                ES_TUPLE(es_am_protocol, ES_ANY, ES_ANY, ES_ANY, wrong_side)));
        }

        int main(void)
        {
            const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_time_of_a_state_counts_from_its_entry_however_the_side_waits),
                cmocka_unit_test(a_guard_is_ready_when_the_time_of_its_state_is_over_also_beside_a_busy_one),
                cmocka_unit_test(a_timeout_that_stays_in_its_state_begins_the_time_again),
                cmocka_unit_test(a_message_that_has_lost_a_race_makes_no_guard_ready),
                cmocka_unit_test(an_endpoint_of_the_wrong_side_ends_its_user),
            };
            be_quiet();
            return cmocka_run_group_tests(tests, NULL, NULL);
        }
