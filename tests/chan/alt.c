/* alt.c - proves that es_alt does exactly one exchange, and leaves nothing behind. */
#include "story.h"
#include <engset/chan.h>
#include <engset/link.h>

ES_ATOMS(go, letter, done);

static es_pid boss;

STORY(ready_guards_are_chosen_fairly, "CHN-03")
{
    const int all = (int)(rounds(100000) > 2000 ? rounds(100000) : 2000);
    es_chan(int) a = es_chan_new(int, 1), b = es_chan_new(int, 1);
    int value, from_a = 0, from_b = 0;
    for (int i = 0; i < all; i++) {
        es_chan_send_wait(a, 1, 0); /* the one that was taken is filled again */
        es_chan_send_wait(b, 1, 0);
        es_alt {
            es_alt_recv(a, &value) from_a++;
            es_alt_recv(b, &value) from_b++;
        }
    }
    EXPECT(from_a + from_b == all && from_a > all * 4 / 10 && from_b > all * 4 / 10);
}

STORY(the_first_ready_guard_in_the_text_can_be_preferred, "CHN-03")
{
    es_chan(int) a = es_chan_new(int, 10), b = es_chan_new(int, 10);
    int value, from_a = 0;
    for (int i = 0; i < 10; i++) {
        es_chan_send(a, i);
        es_chan_send(b, i);
    }
    for (int i = 0; i < 10; i++)
        es_pri_alt
        {
            es_alt_recv(a, &value) from_a++;
            es_alt_recv(b, &value) EXPECT(!"the second was chosen");
        }
    EXPECT(from_a == 10);
}

static void sends_one_later(es_chan_out(int) out)
{
    es_receive
        es_case(go)
            EXPECT(es_chan_send(out, 7) == ES_OK);
}

STORY(one_guard_that_becomes_ready_is_taken_and_the_others_are_left, "CHN-04")
{
    es_chan(int) a = es_chan_new(int, 0), b = es_chan_new(int, 0), c = es_chan_new(int, 0);
    int value = 0, chosen = 0, word = 5;
    es_pid sender = es_spawn(sends_one_later, es_out(b));
    es_send(sender, go);
    es_alt {
        es_alt_recv(a, &value) chosen = 1;
        es_alt_recv(b, &value) chosen = 2;
        es_alt_send(c, &word) chosen = 3;
    }
    EXPECT(chosen == 2 && value == 7);
    EXPECT(es_chan_send_wait(a, 1, 0) == ES_ETIMEOUT); /* no clause has stayed at the others */
    EXPECT(es_chan_recv_wait(c, &value, 0) == ES_ETIMEOUT);
}

/* ---- two that choose ---- */

typedef struct {
    es_chan(int) there, back;
} pair;

static pair both;
static _Atomic(int) sent, received;

static void chooses(void)
{
    int value, word = 1;
    for (int i = 0; i < 1000; i++)
        es_alt {
            es_alt_send(both.there, &word) sent++;
            es_alt_recv(both.there, &value) received++;
        }
    es_send(boss, done);
}

STORY(two_that_choose_between_sending_and_receiving_make_pairs, "CHN-05")
{
    boss = es_self();
    sent = received = 0;
    both.there = es_chan_new(int, 0);
    es_chan_share(both.there);
    es_spawn(chooses);
    es_spawn(chooses);
    EXPECT(got(done) && got(done));
    EXPECT(sent == 1000 && received == 1000);
}

/* ---- other guards ---- */

static void has_no_guard(void)
{
    es_chan(int) a = es_chan_new(int, 0);
    int value;
    es_alt {
        es_alt_recv_if(false, a, &value)
        {
        }
    }
}

STORY(guards_that_are_all_false_are_an_error, "CHN-06")
{
    es_ref ref;
    es_term reason;
    es_spawn_monitor(&ref, has_no_guard);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
            EXPECT(es_match(reason, ES_TUPLE(es_am_badarg, ES_ANY)));
}

STORY(a_timeout_of_0_only_tries, "CHN-07")
{
    es_chan(int) a = es_chan_new(int, 1);
    int value = 0, chosen = 0;
    es_alt {
        es_alt_recv(a, &value) chosen = 1;
        es_alt_skip chosen = 2;
    }
    EXPECT(chosen == 2);
    es_chan_send(a, 3);
    es_alt {
        es_alt_recv(a, &value) chosen = 1;
        es_alt_skip chosen = 2;
    }
    EXPECT(chosen == 1 && value == 3);
    es_alt {
        es_alt_recv(a, &value) chosen = 1;
        es_alt_after(5) chosen = 4;
    }
    EXPECT(chosen == 4);
}

static void sends_letter(void)
{
    es_send(boss, letter);
}

STORY(the_mailbox_is_a_guard_beside_channels, "")
{
    es_chan(int) a = es_chan_new(int, 0);
    int value, chosen = 0;
    boss = es_self();
    es_spawn(sends_letter);
    es_alt {
        es_alt_recv(a, &value) chosen = 1;
        es_alt_message
        {
            chosen = 2;
            EXPECT(got(letter));
        }
    }
    EXPECT(chosen == 2);
}

/* ThreadSanitizer can see 64 locks at once. */
enum { MANY = ESI_TSAN ? 50 : 100 };

static es_chan(int) many[MANY];

static void waits_for_many(void)
{
    int value;
    es_send(boss, go);
    es_alt {
        for (int i = 0; i < MANY; i++)
            es_alt_recv(many[i], &value)
            {
            }
    }
    EXPECT(!"a value came");
}

STORY(a_process_that_is_killed_in_es_alt_leaves_no_clause, "CHN-12")
{
    boss = es_self();
    for (int i = 0; i < MANY; i++)
        many[i] = es_chan_new(int, 0);
    es_pid pid = es_spawn(waits_for_many);
    es_ref ref = es_monitor(pid);
    EXPECT(got(go));
    for (es_info info; es_process_info(pid, &info) && info.state != ES_STATE_WAITING;)
        es_yield();
    es_send_exit(pid, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    for (int i = 0; i < MANY; i++)
        EXPECT(es_chan_send_wait(many[i], 1, 0) == ES_ECLOSED);
}

STORY(a_closed_channel_is_ready, "")
{
    es_chan(int) a = es_chan_new(int, 0);
    int value;
    es_err error = ES_OK;
    es_chan_close(es_out(a));
    es_alt {
        es_alt_recv(a, &value) error = es_alt_error();
    }
    EXPECT(error == ES_ECLOSED);
}
