/* owners_and_limits.c - proves the limits of a channel, the order of those that wait, and who owns its ends. */
#include "outcome.h"
#include <engset/chan.h>
#include <engset/contract.h>
#include <engset/par.h>

ES_ATOMS(chan_new, chan_send, chan_recv, chan_give, first, second);

typedef struct {
    int64_t number;
} packet;
ES_STRUCT(packet, number);

/* ---- values ---- */

enum { LARGEST = 72 };

static uint32_t echo_size;

static void echoes(void **chans)
{
    uint8_t bytes[LARGEST];
    while (esi_chan_recv_as(chans[0], bytes, ES_INFINITY, echo_size, NULL) == ES_OK)
        EXPECT(esi_chan_send_as(chans[1], bytes, ES_INFINITY, echo_size, NULL) == ES_OK);
}

SIMULATED_STORY(a_value_of_any_size_arrives_whole_and_no_byte_behind_it_changes, "")
{
    static const size_t sizes[] = {1, 3, 4, 5, 7, 8, 9, 15, 16, 17, 24, 64, 65};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        void *chans[] = {esi_chan_new_as(sizes[i], 0, NULL, NULL), esi_chan_new_as(sizes[i], 0, NULL, NULL)};
        echo_size = (uint32_t)sizes[i];
        es_pid echo = es_spawn(echoes, &chans[0]);
        for (size_t round = 0; round < 4; round++) {
            uint8_t sent[LARGEST], back[LARGEST] = {0};
            for (size_t k = 0; k < LARGEST; k++)
                sent[k] = (uint8_t)(1 + round + k);
            EXPECT(esi_chan_send_as(chans[0], sent, ES_INFINITY, echo_size, NULL) == ES_OK);
            if (round % 2)
                let_all_come_to_rest();
            EXPECT(esi_chan_recv_as(chans[1], back, ES_INFINITY, echo_size, NULL) == ES_OK);
            EXPECT(memcmp(sent, back, sizes[i]) == 0 && back[sizes[i]] == 0);
        }
        EXPECT(esi_chan_close(chans[0], es_from_atom(first)) == ES_OK);
        wait_for_end(echo);
    }
}

SIMULATED_STORY(a_send_and_a_receive_wait_as_long_as_was_said_and_leave_nothing, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    es_chan(packet *) packets = es_chan_new(packet *, 0);
    packet *p = es_new(packet);
    int value = 5;
    for (int64_t ms = 0; ms <= 40; ms += 20) {
        EXPECT(took_ms(EXPECT(es_chan_send_wait(c, 1, ms) == ES_ETIMEOUT)) == ms);
        EXPECT(took_ms(EXPECT(es_chan_recv_wait(c, &value, ms) == ES_ETIMEOUT)) == ms && value == 5);
        EXPECT(took_ms(p = es_chan_give_wait(packets, p, ms)) == ms && p && es_last_error() == ES_ETIMEOUT);
    }
    es_free(p);
}

static void makes_a_mistake(es_term which)
{
    es_chan(int) c = es_chan_new(int, 1);
    es_chan(packet *) packets = es_chan_new(packet *, 1);
    int value;
    if (es_match(which, 0))
        (void)es_chan_new(int, -1);
    else if (es_match(which, 1))
        (void)es_chan_new(char, (int64_t)UINT32_MAX + 1);
    else if (es_match(which, 2))
        es_chan_send_wait(c, 1, -2);
    else if (es_match(which, 3))
        es_chan_recv_wait(c, &value, -2);
    else if (es_match(which, 4))
        es_free(es_chan_give_wait(packets, es_new(packet), -2));
    else if (es_match(which, 5))
        es_free(es_chan_give(es_in(packets), es_new(packet)));
    else if (es_match(which, 6))
        es_free(es_chan_give(c, es_new(packet)));
    else if (es_match(which, 7))
        es_free(es_chan_give(packets, c)); /* both ends at once */
    else if (es_chan_send(packets, NULL) == ES_OK)
        es_free(es_chan_give(packets, es_new(packet)));
}

SIMULATED_STORY(a_bad_argument_ends_the_caller_with_the_name_of_the_function, "")
{
    const es_atom names[] = {chan_new,  chan_new,  chan_send, chan_recv, chan_give,
                             chan_give, chan_give, chan_give, chan_give};
    for (int i = 0; i < 9; i++)
        EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, names[i]), makes_a_mistake, i));
}

static es_chan(int) kept;
static es_barrier kept_barrier;

static void makes_what_is_kept(void)
{
    kept = es_chan_new(int, 1);
    kept_barrier = es_barrier_new();
}

CASE(a_thread_outside_the_runtime_is_refused, 1, "")
{
    int value;
    play_simulated(makes_what_is_kept, 1);
    assert_int_equal(es_chan_send(kept, 1), ES_ENOPROC);
    assert_int_equal(es_chan_recv(kept, &value), ES_ENOPROC);
    assert_int_equal(es_chan_share(kept), ES_ENOPROC);
    assert_int_equal(es_chan_close(kept), ES_ENOPROC);
    assert_int_equal(es_barrier_enrol(kept_barrier), ES_ENOPROC);
    assert_int_equal(es_barrier_resign(kept_barrier), ES_ENOPROC);
    assert_true(es_is_none(es_chan_reason(kept)) && es_is_none(es_peer_reason()));
}

/* ---- those that wait ---- */

static es_chan(int) shared;

static void sends_its_number(es_term number)
{
    int64_t n = 0;
    EXPECT(es_match(number, &n));
    es_exit(es_chan_send(shared, (int)n));
}

static void receives_a_number(void)
{
    int value = 0;
    es_err error = es_chan_recv(shared, &value);
    es_exit(error == ES_OK ? value : error);
}

SIMULATED_STORY(senders_get_their_turn_in_the_order_in_which_they_came, "")
{
    for (int capacity = 0; capacity <= 2; capacity++) {
        int value = -1;
        shared = es_chan_new(int, capacity);
        EXPECT(es_chan_share(es_out(shared)) == ES_OK);
        for (int i = 0; i < 5; i++) {
            es_spawn(sends_its_number, i);
            let_all_come_to_rest();
        }
        for (int i = 0; i < 5; i++)
            EXPECT(es_chan_recv_wait(shared, &value, 0) == ES_OK && value == i);
        let_all_come_to_rest();
        EXPECT(es_chan_recv_wait(shared, &value, 0) == ES_ETIMEOUT); /* the senders have ended */
    }
}

SIMULATED_STORY(receivers_get_their_turn_in_the_order_in_which_they_came, "")
{
    es_ref refs[3];
    shared = es_chan_new(int, 0);
    EXPECT(es_chan_share(es_in(shared)) == ES_OK);
    for (int i = 0; i < 3; i++) {
        es_spawn_monitor(&refs[i], receives_a_number);
        let_all_come_to_rest();
    }
    for (int i = 0; i < 3; i++)
        EXPECT(es_chan_send(shared, 10 + i) == ES_OK && got_down(refs[i], ES_ANY, 10 + i));
}

SIMULATED_STORY(all_that_wait_are_notified_whichever_end_is_closed, "")
{
    for (int row = 0; row < 4; row++) {
        es_ref refs[2];
        shared = es_chan_new(int, 0);
        EXPECT(es_chan_share(shared) == ES_OK);
        for (int i = 0; i < 2; i++)
            if (row < 2)
                es_spawn_monitor(&refs[i], receives_a_number);
            else
                es_spawn_monitor(&refs[i], sends_its_number, i);
        let_all_come_to_rest();
        EXPECT(es_chan_close(row % 2 ? (void *)es_in(shared) : (void *)es_out(shared)) == ES_OK);
        EXPECT(got_down(refs[0], ES_ANY, ES_ECLOSED) && got_down(refs[1], ES_ANY, ES_ECLOSED));
    }
}

/* ---- closing ---- */

SIMULATED_STORY(a_closed_receiving_end_takes_no_value_though_the_buffer_has_space, "")
{
    es_chan(int) c = es_chan_new(int, 2);
    int value = 0;
    EXPECT(es_chan_send(c, 1) == ES_OK && es_chan_close(es_in(c)) == ES_OK);
    EXPECT(es_chan_send(c, 2) == ES_ECLOSED && es_chan_recv(c, &value) == ES_ECLOSED && value == 0);
    EXPECT(es_chan_close(es_in(c)) == ES_ECLOSED && es_chan_close(c) == ES_OK &&
           es_chan_close(c) == ES_ECLOSED);
}

SIMULATED_STORY(the_reason_of_the_other_end_can_be_asked_again_and_again, "")
{
    es_chan(int) c = es_chan_new(int, 0), plain = es_chan_new(int, 0);
    EXPECT(es_is_none(es_chan_reason(es_out(c))));
    EXPECT(es_chan_close_with(es_in(c), ES_TUPLE(first, "why")) == ES_OK);
    EXPECT(es_chan_close_with(es_in(c), second) == ES_ECLOSED);
    for (int i = 0; i < 2; i++)
        EXPECT(es_match(es_chan_reason(es_out(c)), ES_TUPLE(first, "why")));
    EXPECT(es_chan_close(es_out(plain)) == ES_OK && es_is(es_chan_reason(es_in(plain)), es_am_normal));
}

static void closes_and_exits(es_chan_out(int) out)
{
    EXPECT(es_chan_close_with(out, first) == ES_OK);
    es_exit(second);
}

SIMULATED_STORY(the_end_of_a_process_does_not_replace_the_reason_that_it_gave, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    EXPECT(process_ends_with(second, closes_and_exits, es_out(c)));
    EXPECT(es_is(es_chan_reason(es_in(c)), first));
}

enum { MORE_THAN_A_SLAB = 300 };

/* New channels take the memory of old ones. */
LOGGED_STORY(a_new_channel_has_nothing_of_an_old_one)
{
    static es_chan(packet *) old[MORE_THAN_A_SLAB];
    for (int i = 0; i < MORE_THAN_A_SLAB; i++) {
        old[i] = es_chan_new(packet *, 2);
        EXPECT(es_chan_share(old[i]) == ES_OK && es_chan_give(old[i], es_new(packet)) == NULL);
        EXPECT(es_barrier_resign(es_barrier_new()) == ES_OK);
        EXPECT(es_chan_close_with(old[i], second) == ES_OK);
    }
    for (int i = 0; i < MORE_THAN_A_SLAB; i++) {
        es_chan(int) c = es_chan_new(int, 1);
        int value = 0;
        EXPECT(es_is_none(es_chan_reason(c)) && es_chan_recv_wait(c, &value, 0) == ES_ETIMEOUT);
        EXPECT(es_chan_send(c, i) == ES_OK && es_chan_recv(c, &value) == ES_OK && value == i);
        shared = c;
        wait_for_end(es_spawn(sends_its_number, 1)); /* the end is not shared, and closes with its user */
        EXPECT(es_chan_recv(c, &value) == ES_OK && es_chan_recv_wait(c, &value, 0) == ES_ECLOSED);
    }
    for (int i = 0; i < MORE_THAN_A_SLAB; i++) {
        packet *p = NULL;
        EXPECT(es_chan_recv(old[i], &p) == ES_ECLOSED && es_chan_share(old[i]) == ES_ECLOSED);
        EXPECT(es_chan_close(old[i]) == ES_ECLOSED);
    }
}

/* ---- owners ---- */

enum { MANY = 40 };
static es_chan(int) many[MANY];

static void uses_all_ends(void)
{
    for (int i = 0; i < MANY; i++)
        EXPECT(es_chan_send(many[i], i) == ES_OK);
    exits_when_told();
}

SIMULATED_STORY(a_process_closes_all_ends_that_it_has_used_last_and_no_other, "")
{
    int value = 0;
    for (int i = 0; i < MANY; i++)
        many[i] = es_chan_new(int, 2);
    es_pid user = es_spawn(uses_all_ends);
    let_all_come_to_rest();
    for (int i = 0; i < MANY; i++) {
        if (i % 3 == 0)
            EXPECT(es_chan_send(many[i], i) == ES_OK);
        while (es_chan_recv_wait(many[i], &value, 0) == ES_OK) {
        }
    }
    tell_to_exit(user, first);
    wait_for_end(user);
    for (int i = 0; i < MANY; i++)
        EXPECT(es_chan_recv_wait(many[i], &value, 0) == (i % 3 ? ES_ECLOSED : ES_ETIMEOUT));
}

static void only_holds(void *end)
{
    (void)end;
}

SIMULATED_STORY(a_new_process_gets_neither_a_whole_channel_nor_a_shared_end_nor_that_of_another, "")
{
    es_chan(int) whole = es_chan_new(int, 1), common = es_chan_new(int, 1);
    EXPECT(es_chan_share(es_out(common)) == ES_OK);
    for (int i = 0; i < MANY; i++)
        many[i] = es_chan_new(int, 2);
    es_spawn(uses_all_ends);
    let_all_come_to_rest();
    wait_for_end(es_spawn(only_holds, (void *)whole));
    wait_for_end(es_spawn(only_holds, (void *)es_out(common)));
    wait_for_end(es_spawn(only_holds, (void *)es_out(many[0])));
    EXPECT(es_is_none(es_chan_reason(whole)) && es_is_none(es_chan_reason(common)) &&
           es_is_none(es_chan_reason(many[0])));
    wait_for_end(es_spawn(only_holds, (void *)es_in(common))); /* this end is not shared */
    EXPECT(es_chan_send(common, 1) == ES_ECLOSED);
}

static void shares_and_ends(es_chan_out(int) out)
{
    EXPECT(es_chan_share(out) == ES_OK);
    exits_when_told();
}

SIMULATED_STORY(a_shared_end_closes_with_the_process_that_had_it, "")
{
    es_chan(int) c = es_chan_new(int, 2);
    es_pid owner = es_spawn(shares_and_ends, es_out(c));
    let_all_come_to_rest();
    EXPECT(es_chan_send(c, 1) == ES_OK);
    tell_to_exit(owner, first);
    wait_for_end(owner);
    EXPECT(es_chan_send(c, 2) == ES_ECLOSED && es_is(es_chan_reason(es_in(c)), first));
}

/* ---- ends on their way ---- */

static es_chan(void *) gifts;

static void gives(void *end)
{
    EXPECT(es_chan_give(gifts, end) == NULL);
}

static void takes_a_gift(void)
{
    void *end = NULL;
    EXPECT(es_chan_recv(gifts, &end) == ES_OK);
    es_exit(second);
}

SIMULATED_STORY(an_end_on_its_way_outlives_its_giver_and_closes_with_its_receiver, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    gifts = es_chan_new(void *, 1);
    wait_for_end(es_spawn(gives, (void *)es_out(c)));
    EXPECT(es_is_none(es_chan_reason(es_in(c))));
    EXPECT(process_ends_with(second, takes_a_gift) && es_is(es_chan_reason(es_in(c)), second));
}

SIMULATED_STORY(the_ends_that_wait_in_a_channel_close_with_it_and_no_others, "")
{
    es_chan(int) c[5];
    void *taken = NULL;
    gifts = es_chan_new(void *, 3);
    for (int i = 0; i < 5; i++) { /* the ring wraps */
        c[i] = es_chan_new(int, 0);
        gives(es_out(c[i]));
        if (i < 2)
            EXPECT(es_chan_recv(gifts, &taken) == ES_OK && taken == (void *)es_out(c[i]));
    }
    EXPECT(es_chan_close(es_in(gifts)) == ES_OK);
    for (int i = 0; i < 5; i++)
        EXPECT(es_chan_recv_wait(c[i], &(int){0}, 0) == (i < 2 ? ES_ETIMEOUT : ES_ECLOSED));
    EXPECT(es_is(es_chan_reason(es_in(c[4])), es_am_normal));
}

SIMULATED_STORY(an_end_closes_when_its_giver_is_killed_before_it_is_received, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    gifts = es_chan_new(void *, 0);
    es_pid giver = es_spawn(gives, (void *)es_out(c));
    let_all_come_to_rest();
    es_send_exit(giver, es_am_kill);
    EXPECT(es_chan_recv_wait(c, &(int){0}, 100) == ES_ECLOSED);
}

SIMULATED_STORY(an_end_closes_when_its_receiver_is_killed_before_it_runs, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    gifts = es_chan_new(void *, 0);
    es_pid receiver = es_spawn(takes_a_gift);
    let_all_come_to_rest();
    EXPECT(es_suspend(receiver) == ES_OK);
    gives(es_out(c));
    es_send_exit(receiver, es_am_kill);
    EXPECT(es_chan_recv_wait(c, &(int){0}, 100) == ES_ECLOSED);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
