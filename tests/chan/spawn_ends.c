/* spawn_ends.c - ends that a new process gets, the senders of a shared end, and handles of closed channels. */
#include <engset/chan.h>
#include <engset/par.h>
#include "chan/chan.h"
#include "quiet.h"
#include "story.h"

ES_ATOMS(boom, not_an_end);

typedef es_chan(int) ints;

/* It must run first, while there is one slab. It skips most generations of each channel. */
REAL_STORY(a_closed_channel_stays_closed_when_its_memory_has_had_all_generations, 1, "")
{
    ints old = es_chan_new(int, 1);
    struct esi_chan *slab = esi_chan_of(old);
    es_chan_close(old);
    const int slab_channels = ESI_TSAN ? 32 : 128; /* as in chan/slab.c */
    for (int i = 0; i < slab_channels; i++)
        slab[i].generation = UINT16_MAX - 3;
    for (int i = 0; i < 5 * 128; i++) {
        ints other = es_chan_new(int, 1);
        if (i == 3 * 128)
            EXPECT(ESI_TSAN || slab->capacity == 0); /* the kernel has taken the pages back */
        EXPECT(es_chan_send_wait(old, 1, 0) == ES_ECLOSED && es_chan_send_wait(other, 1, 0) == ES_OK);
        es_chan_close(other);
    }
}

/* ---- ES_WITH_ENDS ---- */

typedef struct {
    int number;
    es_chan_in(int) in;
    es_chan_out(int) outs[3];
    ints whole;
} stage;

static void crashes_at_once(stage *self)
{
    es_exit(ES_TUPLE(boom, self->number));
}

STORY(a_process_that_ends_before_it_uses_its_ends_closes_them, "")
{
    for (int is_branch = 0; is_branch < 2; is_branch++) {
        ints a = es_chan_new(int, 0), b = es_chan_new(int, 0), c = es_chan_new(int, 0);
        stage s = {7, es_in(a), {es_out(b), NULL, es_out(c)}, NULL};
        es_term reason;
        int x;
        if (!is_branch)
            es_spawn(crashes_at_once, ES_WITH_ENDS(&s, in, outs));
        else
            es_try_par(&reason) es_branch(crashes_at_once, ES_WITH_ENDS(&s, in, outs));
        s.number = 8;
        EXPECT(es_chan_send(a, 1) == ES_ECLOSED && es_chan_recv(b, &x) == ES_ECLOSED &&
               es_chan_recv(c, &x) == ES_ECLOSED);
        EXPECT(es_match(es_chan_reason(c), ES_TUPLE(boom, 7)));
    }
}

static void names_a_wrong_field(es_term is_whole)
{
    stage s = {.whole = es_chan_new(int, 0)};
    es_spawn(crashes_at_once,
             es_is(is_whole, es_am_true) ? ES_WITH_ENDS(&s, in, whole) : ES_WITH_ENDS(&s, number));
}

STORY(a_field_that_is_no_end_is_named, "")
{
    es_ref monitor;
    es_spawn_monitor(&monitor, names_a_wrong_field, es_am_true);
    EXPECT(got_down(monitor, ES_ANY, ES_TUPLE(es_am_badarg, ES_TUPLE(not_an_end, "whole"))));
    es_spawn_monitor(&monitor, names_a_wrong_field, es_am_false);
    EXPECT(got_down(monitor, ES_ANY, ES_TUPLE(es_am_badarg, ES_TUPLE(not_an_end, "number"))));
}

/* ---- several senders ---- */

static _Atomic int warnings;

static void count_warning(int level, const char *line, size_t length)
{
    (void)level;
    warnings += memmem(line, length, "es_chan_share()", 15) != NULL;
}

static void sends_three(es_chan_out(int) out)
{
    for (int i = 0; i < 3; i++)
        es_chan_send(out, 1);
}

static void sends_when_told(es_chan_out(int) out)
{
    EXPECT(got(go));
    sends_three(out);
    es_exit(boom);
}

static int sum_of(ints c)
{
    int sum = 0;
    for (int x; es_chan_recv(c, &x) == ES_OK;)
        sum += x;
    return sum;
}

static void takes_a_turn(es_chan_out(int) out)
{
    es_chan_send(out, 1);
    exits_when_told();
}

STORY(senders_that_take_turns_and_a_channel_that_was_closed_on_purpose_are_not_logged, "")
{
    ints c = es_chan_new(int, 1);
    int x;
    warnings = 0;
    const es_pid other = es_spawn(takes_a_turn, es_out(c));
    EXPECT(es_chan_recv(c, &x) == ES_OK && es_chan_send(c, 2) == ES_OK);
    tell_to_exit(other, es_am_normal);
    wait_for_end(other);
    EXPECT(es_chan_recv(c, &x) == ES_OK && es_chan_send(c, 3) == ES_OK && es_chan_close(es_out(c)) == ES_OK);
    for (int i = 0; i < 2; i++)
        wait_for_end(es_spawn(sends_three, es_out(c)));
    EXPECT(warnings == 0);
}

STORY(a_shared_end_closes_when_its_last_sender_has_ended, "")
{
    ints c = es_chan_new(int, 100);
    es_chan_share(es_out(c));
    wait_for_end(es_spawn(sends_three, es_out(c)));
    const es_pid early = es_spawn(sends_three, es_out(c)), late = es_spawn(sends_when_told, es_out(c));
    EXPECT(es_chan_send(c, 1) == ES_OK && es_chan_close_after_senders(c) == ES_OK);
    wait_for_end(early);
    es_send(late, go);
    EXPECT(sum_of(c) == 10 && es_is(es_chan_reason(c), boom) && es_chan_close_after_senders(c) == ES_ECLOSED);
}

static void starts_senders(es_chan_out(int) out)
{
    for (int i = 0; i < 20; i++)
        es_spawn(sends_three, out);
    EXPECT(es_chan_close_after_senders(out) == ES_OK);
    waits();
}

STORY(the_caller_is_no_sender_afterwards, "")
{
    ints c = es_chan_new(int, 0);
    es_chan_share(es_out(c));
    es_spawn(starts_senders, es_out(c));
    EXPECT(sum_of(c) == 60);
}

static void leaves_an_unshared_end(void)
{
    es_chan_close_after_senders(es_chan_new(int, 0));
}

STORY(without_senders_it_closes_at_once_and_without_sharing_it_is_refused, "")
{
    ints c = es_chan_new(int, 1);
    es_ref monitor;
    es_chan_share(c);
    EXPECT(es_chan_close_after_senders(c) == ES_OK && sum_of(c) == 0);
    es_spawn_monitor(&monitor, sends_three, es_out(c));
    EXPECT(got_down(monitor, ES_ANY, es_am_not_owner));
    es_spawn_monitor(&monitor, leaves_an_unshared_end);
    EXPECT(got_down(monitor, ES_ANY, ES_TUPLE(es_am_badarg, ES_ANY)));
}

int main(void)
{
    be_quiet();
    esi_log_set_sink(count_warning);
    return run_all_tests(NULL, NULL);
}
