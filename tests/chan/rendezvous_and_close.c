/* rendezvous_and_close.c - proves what a channel promises: rendezvous, order, closing, timeouts. */
#include "story.h"
#include <engset/chan.h>
#include <engset/link.h>
#include <string.h>
#include "os_process.h"

ES_ATOMS(sent, received, go, done);

typedef struct {
    int64_t a, b, c;
    double d[12];
} large;

/* ---- rendezvous ---- */

static es_pid boss;

static void sends_one(es_chan_out(int) out)
{
    es_send(boss, go);
    EXPECT(es_chan_send(out, 42) == ES_OK);
    es_send(boss, sent);
    es_receive
        es_case(done) {
        }
}

STORY(a_sender_and_a_receiver_wait_for_each_other, "CHN-01")
{
    es_chan(int) c = es_chan_new(int, 0);
    int value = 0;
    boss = es_self();
    es_pid sender = es_spawn(sends_one, es_out(c));
    EXPECT(got(go));
    for (int i = 0; i < 10; i++)
        es_yield();
    es_receive {
        es_case(sent)
            EXPECT(!"it was sent although nobody has received it");
        es_after(0) {
        }
    }
    EXPECT(es_chan_recv(es_in(c), &value) == ES_OK && value == 42);
    EXPECT(got(sent));
    es_send(sender, done);
}

static void receives_one(es_chan_in(large) in)
{
    large value = {0};
    es_send(boss, go);
    EXPECT(es_chan_recv(in, &value) == ES_OK);
    es_send(boss, ES_TUPLE(received, value.a + value.b + value.c + (int64_t)value.d[11]));
}

STORY(a_receiver_that_came_first_has_the_value_when_the_send_returns, "CHN-01")
{
    es_chan(large) c = es_chan_new(large, 0);
    boss = es_self();
    es_spawn(receives_one, es_in(c));
    EXPECT(got(go));
    EXPECT(es_chan_send(c, (large){1, 2, 3, {[11] = 4}}) == ES_OK);
    EXPECT(got(ES_TUPLE(received, 10)));
}

/* ---- capacity ---- */

static void sends_many(es_chan_out(int64_t) out)
{
    for (int64_t i = 0; i < 1000; i++)
        EXPECT(es_chan_send(out, i) == ES_OK);
}

STORY(values_that_wait_keep_their_order, "CHN-02")
{
    enum { CAPACITY = 3 };
    es_chan(int64_t) c = es_chan_new(int64_t, CAPACITY);
    int64_t value = -1;
    for (int64_t i = 0; i < CAPACITY; i++)
        EXPECT(es_chan_send_wait(c, i, 0) == ES_OK);
    EXPECT(es_chan_send_wait(c, 99, 0) == ES_ETIMEOUT);
    EXPECT(es_chan_send_wait(c, 99, 1) == ES_ETIMEOUT);
    for (int64_t i = 0; i < CAPACITY; i++)
        EXPECT(es_chan_recv(c, &value) == ES_OK && value == i);
    EXPECT(es_chan_recv_wait(c, &value, 0) == ES_ETIMEOUT);
    EXPECT(es_chan_recv_wait(c, &value, 1) == ES_ETIMEOUT);
    es_spawn(sends_many, es_out(c));
    for (int64_t i = 0; i < 1000; i++)
        EXPECT(es_chan_recv(c, &value) == ES_OK && value == i);
    EXPECT(es_chan_recv(c, &value) == ES_ECLOSED);
}

/* ---- closing ---- */

STORY(what_was_sent_before_the_end_is_received_first, "CHN-09")
{
    es_chan(int) c = es_chan_new(int, 2);
    int value = 0;
    es_chan_send(c, 1);
    es_chan_send(c, 2);
    EXPECT(es_chan_close(es_out(c)) == ES_OK && es_chan_close(es_out(c)) == ES_ECLOSED);
    EXPECT(es_chan_send(c, 3) == ES_ECLOSED);
    EXPECT(es_chan_recv(c, &value) == ES_OK && value == 1);
    EXPECT(es_chan_recv(c, &value) == ES_OK && value == 2);
    EXPECT(es_chan_recv(c, &value) == ES_ECLOSED);
    EXPECT(es_chan_close(es_in(c)) == ES_OK);
    EXPECT(es_chan_recv(c, &value) == ES_ECLOSED && es_chan_close(c) == ES_ECLOSED);
}

static void receives_and_ends(es_chan_in(int) in)
{
    int value;
    EXPECT(es_chan_recv(in, &value) == ES_OK);
    es_exit(es_am_kill);
}

STORY(a_sender_whose_partner_ends_is_notified, "CHN-08")
{
    es_chan(int) c = es_chan_new(int, 0);
    es_spawn(receives_and_ends, es_in(c));
    EXPECT(es_chan_send(c, 1) == ES_OK);
    EXPECT(es_chan_send(c, 2) == ES_ECLOSED);
}

static void waits_for_ever(es_chan_in(int) in)
{
    int value;
    es_chan_recv(in, &value); /* from now on the end is this process's */
    es_send(boss, go);
    es_chan_recv(in, &value);
    EXPECT(!"a second value came");
}

STORY(a_process_that_is_killed_while_it_waits_leaves_nothing, "CHN-08")
{
    es_chan(int) c = es_chan_new(int, 0);
    boss = es_self();
    es_pid pid = es_spawn(waits_for_ever, es_in(c));
    es_ref ref = es_monitor(pid);
    EXPECT(es_chan_send(c, 1) == ES_OK && got(go));
    es_send_exit(pid, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    EXPECT(es_chan_send(c, 2) == ES_ECLOSED);
}

static es_chan(int) from_destructor;

static void destructor_sends(void *unused)
{
    (void)unused;
    es_send(boss, go);
    EXPECT(es_chan_send(from_destructor, 3) == ES_OK);
}

static void waits_with_a_destructor(es_chan_in(int) in)
{
    int value;
    EXPECT(es_own(&value, destructor_sends) == ES_OK);
    es_send(boss, go);
    es_chan_recv(in, &value);
}

REAL_STORY(a_destructor_uses_channels_though_its_process_was_killed_at_one, 1, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    int value = 0;
    from_destructor = es_chan_new(int, 0);
    boss = es_self();
    es_pid pid = es_spawn(waits_with_a_destructor, es_in(c));
    EXPECT(got(go));
    es_sleep(1);
    es_send_exit(pid, es_am_kill);
    EXPECT(got(go));
    es_sleep(1); /* the destructor waits first */
    EXPECT(es_chan_send_wait(c, 1, 0) == ES_ETIMEOUT);
    EXPECT(es_chan_recv(from_destructor, &value) == ES_OK && value == 3);
    EXPECT(es_chan_send(c, 1) == ES_ECLOSED);
}

/* ---- ownership ---- */

static bool is_running(es_pid pid)
{
    es_info info;
    return es_process_info(pid, &info) && info.state != ES_STATE_WAITING;
}

static void waits_at_a_taken_end(es_chan_in(int) in)
{
    int value;
    es_chan_recv(in, &value);
}

STORY(an_end_on_which_another_process_waits_is_not_used, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    es_term reason;
    es_ref ref;
    boss = es_self();
    es_pid first = es_spawn(waits_for_ever, es_in(c));
    EXPECT(es_chan_send(c, 1) == ES_OK && got(go));
    while (is_running(first))
        es_yield();
    es_spawn_monitor(&ref, waits_at_a_taken_end, es_in(c));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
            EXPECT(es_is(reason, es_am_not_owner));
    es_send_exit(first, es_am_kill);
}

enum { SHARERS = 8, EACH = 100 };

static void sends_its_part(es_chan_out(int) out)
{
    for (int i = 0; i < EACH; i++)
        EXPECT(es_chan_send(out, 1) == ES_OK);
}

STORY(a_shared_end_is_used_by_many, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    int sum = 0, value = 0;
    EXPECT(es_chan_share(es_out(c)) == ES_OK);
    for (int i = 0; i < SHARERS; i++)
        es_spawn(sends_its_part, es_out(c));
    for (int i = 0; i < SHARERS * EACH; i++) {
        EXPECT(es_chan_recv(c, &value) == ES_OK);
        sum += value;
    }
    EXPECT(sum == SHARERS * EACH);
}

SIMULATED_STORY(an_end_stays_shared_when_the_other_end_is_shared_too, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    int value = 0;
    es_ref ref;
    EXPECT(es_chan_share(es_out(c)) == ES_OK && es_chan_share(es_in(c)) == ES_OK);
    es_spawn(sends_its_part, es_out(c));
    es_spawn_monitor(&ref, sends_its_part, es_out(c));
    for (int i = 0; i < 2 * EACH; i++)
        EXPECT(es_chan_recv(c, &value) == ES_OK);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_normal)));
}

static void ends_with_a_gift(es_chan_in(void *) in)
{
    (void)in;
}

STORY(a_shared_end_stays_open_when_a_gift_of_it_is_lost, "")
{
    es_chan(int) c = es_chan_new(int, 1);
    es_chan(void *) gifts = es_chan_new(void *, 1);
    int value = 0;
    EXPECT(es_chan_share(es_out(c)) == ES_OK);
    EXPECT(es_chan_give(es_out(gifts), (void *)es_out(c)) == NULL);
    es_ref ref;
    es_spawn_monitor(&ref, ends_with_a_gift, es_in(gifts));
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    es_chan_close(gifts);
    EXPECT(es_chan_send(c, 1) == ES_OK && es_chan_recv(c, &value) == ES_OK && value == 1);
}

static void gets_a_number(void *number)
{
    EXPECT(number == (void *)-1);
}

STORY(a_number_as_an_argument_is_not_taken_for_an_end, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, gets_a_number, (void *)-1);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_normal)));
}

/* ---- without a process ---- */

static void makes_a_channel(void)
{
    (void)es_chan_new(int, 0);
}

static void chooses(void)
{
    es_alt {
        es_alt_after(-7)
        {
        }
    }
}

CASE(a_thread_outside_the_runtime_ends_with_the_name_of_the_call, 1, "")
{
    const struct {
        void (*call)(void);
        const char *name;
    } calls[] = {{makes_a_channel, "es_chan_new()"}, {chooses, "es_alt()"}};
    for (int i = 0; i < 2; i++) {
        char said[400];
        int status = run_os_process(calls[i].call, said, sizeof said);
        assert_non_null(strstr(said, calls[i].name));
        assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    }
}
