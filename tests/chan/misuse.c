/* misuse.c - a wrong use of a channel ends only its process, and the log names the cause and the way out. */
#include "outcome.h"
#include <engset/chan.h>
#include <engset/par.h>

ES_ATOMS(first, second);

typedef es_chan(int) ints;

SIMULATED_STORY(an_end_of_a_null_channel_is_never_ready, "")
{
    ints none = NULL;
    int x = 0;
    es_alt {
        es_alt_recv(es_in(none), &x) x = 1;
        es_alt_send(es_out(none), &x) x = 2;
        es_alt_after(10) x = 3;
    }
    EXPECT(x == 3);
}

enum { ALL_CALLS = 11 };
static void *wrong;

static void uses_a_wrong_handle(const int *call)
{
    int x = 0;
    switch (*call) {
    case 0:
        es_exit(es_chan_close(wrong));
    case 1:
        es_exit(es_chan_share(wrong));
    case 2:
        es_exit(es_is_none(es_chan_reason(wrong)));
    case 3:
        es_exit(es_chan_close_after_senders((ints)wrong));
    case 4:
        es_exit(es_chan_send((ints)wrong, 1));
    case 5:
        es_exit(es_chan_recv((ints)wrong, &x));
    case 6:
        es_exit(es_chan_give(wrong, es_in(es_chan_new(int, 0))) == NULL);
    case 7:
        es_exit(es_barrier_enrol(wrong));
    case 8:
        es_exit(es_barrier_resign(wrong));
    case 9:
        es_barrier_sync(wrong);
        break;
    default:
        es_alt {
            es_alt_recv((ints)wrong, &x) x = 1;
        }
    }
}

static void expect_refusals(void *handle, int calls)
{
    static int call;
    wrong = handle;
    for (call = 0; call < calls; call++)
        EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, ES_ANY), uses_a_wrong_handle, &call));
}

LOGGED_STORY(a_wrong_handle_ends_only_its_user)
{
    static _Alignas(64) uint8_t memory[128];
    for (int byte = 0; byte < 2; byte++)
        expect_refusals(memset(memory, byte, sizeof memory), ALL_CALLS);
    expect_refusals(es_barrier_new(), 1);
    EXPECT(is_logged("not its address"));
}

static void receives(es_chan_in(int) in)
{
    es_exit(es_chan_recv(in, &(int){0}));
}

static void receives_by_alt(es_chan_in(int) in)
{
    es_alt {
        es_alt_recv(in, &(int){0}) es_exit(es_alt_error());
    }
}

LOGGED_STORY(not_owner_is_logged_with_the_way_out)
{
    ints c = es_chan_new(int, 0);
    es_spawn(receives, es_in(c));
    let_all_come_to_rest();
    EXPECT(process_ends_with(es_am_not_owner, receives, es_in(c)));
    EXPECT(process_ends_with(es_am_not_owner, receives_by_alt, es_in(c)));
    EXPECT(times_logged("Several receivers need es_chan_share()") == 2);
}

static void passes_a_bad_argument(es_term which)
{
    es_chan(void *) c = es_chan_new(void *, 2);
    if (es_match(which, 0))
        es_chan_close_after_senders(c);
    EXPECT(es_chan_give(c, es_in(es_chan_new(int, 0))) == NULL);
    const bool sends = es_match(which, 1), is_negative = es_match(which, 2);
    es_alt {
        es_alt_send_if(sends, c, &(void *){NULL}) return;
        es_alt_after(is_negative ? -5 : ES_INFINITY) return;
    }
}

LOGGED_STORY(the_report_of_a_badarg_names_its_cause)
{
    const char *causes[] = {"es_chan_share() first", "es_chan_give()", "is negative", "no guard can"};
    for (int i = 0; i < 4; i++) {
        EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, ES_ANY), passes_a_bad_argument, i));
        EXPECT(is_logged(causes[i]));
    }
}

static bool uses_alt;

static void starts_receivers(es_chan_in(int) in)
{
    es_chan_share(in);
    for (int i = 0; i < 3; i++)
        es_spawn(uses_alt ? receives_by_alt : receives, in);
}

static void starts_receivers_of_a_new_channel(void)
{
    starts_receivers(es_in(es_chan_new(int, 0)));
}

LOGGED_STORY(a_shared_receiving_end_that_closes_under_its_users_is_logged_once)
{
    ints finished = es_chan_new(int, 0);
    es_chan_close(es_out(finished));
    es_spawn(starts_receivers, es_in(finished));
    es_spawn(starts_receivers_of_a_new_channel);
    EXPECT(!is_logged("must outlive")); /* no value could come any more */
    for (int round = 1; round <= 2; round++) {
        uses_alt = round == 2;
        es_spawn(starts_receivers, es_in(es_chan_new(int, 0)));
        EXPECT(times_logged("must outlive") == round);
    }
}

static void holds(es_chan_out(int) out)
{
    (void)out;
    exits_when_told();
}

SIMULATED_STORY(the_first_abnormal_exit_of_a_sender_is_the_reason_of_the_channel, "")
{
    const es_atom reasons[] = {es_am_normal, first, second, es_am_normal};
    for (int ended_before = 0; ended_before <= 4; ended_before++) {
        ints c = es_chan_new(int, 0);
        es_pid senders[4];
        es_chan_share(es_out(c));
        for (int i = 0; i < 4; i++)
            senders[i] = es_spawn(holds, es_out(c));
        for (int i = 0; i < 4; i++) {
            if (i == ended_before)
                EXPECT(es_chan_close_after_senders(c) == ES_OK);
            EXPECT(es_is_none(es_chan_reason(c)));
            tell_to_exit(senders[i], reasons[i]);
            let_all_come_to_rest();
        }
        EXPECT(es_chan_close_after_senders(c) == (ended_before == 4 ? ES_OK : ES_ECLOSED));
        EXPECT(es_is(es_chan_reason(c), first));
    }
    ints closed_by_owner = es_chan_new(int, 0);
    es_chan_share(closed_by_owner);
    tell_to_exit(es_spawn(holds, es_out(closed_by_owner)), ES_TUPLE(first, "text"));
    let_all_come_to_rest();
    es_chan_close_with(es_out(closed_by_owner), second);
    EXPECT(es_is(es_chan_reason(closed_by_owner), second));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
