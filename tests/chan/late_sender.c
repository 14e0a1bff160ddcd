/* late_sender.c - a send on an end that has closed with another process: when it is a mistake, and when it is not. */
#include <engset.h>
#include "expect.h"
#include "leftovers.h"
#include "outcome.h"

typedef struct {
    int number;
} parcel;
ES_STRUCT(parcel, number);

static es_chan(int) numbers;
static es_chan(parcel) values;
static es_chan(parcel *) objects;

/* Each exits with the result of its send. */
static void sends_a_number(void)
{
    es_exit(es_chan_send(numbers, 1));
}

static void sends_by_alt(void)
{
    es_alt {
        es_alt_send(numbers, &(int){1}) es_exit(es_alt_error());
    }
}

static void sends_a_struct(void)
{
    es_exit(es_chan_send(values, (parcel){1}));
}

static void gives_an_object(void)
{
    es_exit(es_chan_give(objects, es_new(parcel)) ? ES_ECLOSED : ES_OK);
}

static void channels_make(void)
{
    numbers = es_chan_new(int, 4);
    values = es_chan_new(parcel, 4);
    objects = es_chan_new(parcel *, 4);
}

static void expect_each_send_ends_with(es_literal reason)
{
    EXPECT(process_ends_with(reason, sends_a_number));
    EXPECT(process_ends_with(reason, sends_by_alt));
    EXPECT(process_ends_with(reason, sends_a_struct));
    EXPECT(process_ends_with(reason, gives_an_object));
}

static void first_senders_exit(void)
{
    EXPECT(process_ends_with(ES_OK, sends_a_number));
    EXPECT(process_ends_with(ES_OK, sends_a_struct));
    EXPECT(process_ends_with(ES_OK, gives_an_object));
    let_all_come_to_rest();
}

LOGGED_STORY(each_sender_after_the_first_exits_with_not_owner)
{
    channels_make();
    first_senders_exit();
    expect_each_send_ends_with(ES_T(es_am_not_owner));
    EXPECT_INT(times_logged("when another sender exited. Several senders need es_chan_share()"), 4);
    EXPECT_INT(es_chan_recv(numbers, &(int){0}), ES_OK);
    EXPECT_INT(es_chan_recv(numbers, &(int){0}), ES_ECLOSED);
}

static void has_late_senders(void)
{
    channels_make();
    first_senders_exit();
    expect_each_send_ends_with(ES_T(es_am_not_owner));
}

static void runs_late_senders(void)
{
    EXPECT(process_ends_with(es_am_normal, has_late_senders));
}

SIMULATED_STORY(a_late_sender_leaves_no_value_behind, "CHN-17")
{
    EXPECT_LEAVES_NOTHING(runs_late_senders);
}

LOGGED_STORY(the_mistake_is_found_also_after_the_receiver_has_left)
{
    channels_make();
    first_senders_exit();
    es_chan_close(es_in(numbers));
    es_chan_close(es_in(values));
    es_chan_close(es_in(objects));
    expect_each_send_ends_with(ES_T(es_am_not_owner));
    channels_make(); /* in the same memory */
    es_chan_close(es_in(numbers));
    EXPECT(process_ends_with(ES_ECLOSED, sends_a_number));
}

static void holds(es_chan_out(int) out)
{
    (void)out;
}

LOGGED_STORY(a_sender_after_the_last_of_a_shared_end_exits_with_not_owner)
{
    channels_make();
    es_chan_share(es_out(numbers));
    es_spawn(holds, es_out(numbers));
    es_chan_close_after_senders(numbers);
    let_all_come_to_rest();
    EXPECT(process_ends_with(es_am_not_owner, sends_a_number));
    EXPECT(is_logged("after its last sender"));
}

static void sends_and_waits(void)
{
    EXPECT_INT(es_chan_send(numbers, 1), ES_OK);
    exits_when_told();
}

SIMULATED_STORY(a_process_takes_over_an_end_by_using_it, "")
{
    channels_make();
    const es_pid first = es_spawn(sends_and_waits);
    let_all_come_to_rest();
    EXPECT_INT(es_chan_send(numbers, 2), ES_OK);
    tell_to_exit(first, es_am_normal);
    let_all_come_to_rest();
    EXPECT_INT(es_chan_send(numbers, 3), ES_OK);
}

SIMULATED_STORY(an_end_that_was_closed_on_purpose_is_an_error, "")
{
    channels_make();
    es_chan_close(es_out(numbers));
    EXPECT(process_ends_with(ES_ECLOSED, sends_a_number));
}

static void creates_and_uses(void)
{
    channels_make();
    EXPECT_INT(es_chan_send(numbers, 1), ES_OK);
}

static void receives(es_chan_in(int) in)
{
    while (es_chan_recv(in, &(int){0}) == ES_OK) {
    }
}

static void creates_for_a_receiver(void)
{
    channels_make();
    es_spawn(receives, es_in(numbers));
}

LOGGED_STORY(a_server_survives_the_client_that_created_its_reply_channel)
{
    void (*const clients[])(void) = {channels_make, creates_and_uses, creates_for_a_receiver};
    for (size_t i = 0; i < 3; i++) {
        EXPECT(process_ends_with(es_am_normal, clients[i]));
        let_all_come_to_rest();
        expect_each_send_ends_with(ES_T(ES_ECLOSED));
    }
    EXPECT(is_logged("is lost"));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
