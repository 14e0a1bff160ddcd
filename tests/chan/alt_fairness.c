/* alt_fairness.c - which guard es_alt chooses. */
#include <engset/chan.h>
#include "story.h"

typedef es_chan(int) ints;

static ints filled(int count)
{
    ints c = es_chan_new(int, count + 1);
    es_chan_share(c);
    for (int i = 0; i < count; i++)
        es_chan_send(c, i);
    return c;
}

/* A count is 1,000 on average, with a standard deviation of 26. */
STORY(ready_guards_have_the_same_chance_wherever_the_idle_ones_stand, "")
{
    ints a = filled(3000), b = filled(3000), idle = filled(0);
    int chosen[3] = {0}, x;
    for (int i = 0; i < 3000; i++)
        es_alt {
            es_alt_recv(a, &x) chosen[0]++;
            es_alt_recv(b, &x) chosen[1]++;
            es_alt_from(es_tick()) chosen[2]++;
            for (int k = 0; k < 20; k++)
                es_alt_recv(idle, &x) EXPECT(false);
            es_alt_after(STORY_PATIENCE_MS) EXPECT(false);
        }
    EXPECT(chosen[0] > 800 && chosen[1] > 800 && chosen[2] > 800);
}

SIMULATED_STORY(a_time_that_stands_first_wins_against_a_busy_channel_and_a_timeout_does_not, "")
{
    ints busy = filled(100);
    const uint32_t begin = es_tick();
    int ticks = 0, x;
    for (uint32_t due = begin + 10; es_tick() - begin < 55;)
        es_pri_alt
        {
            es_alt_at(begin) EXPECT(false);
            es_alt_from(due) ticks++, due += 10;
            es_alt_recv(busy, &x) es_sleep(1);
        }
    EXPECT(ticks == 5);
}

STORY(the_earliest_time_ends_a_wait, "")
{
    ints idle = filled(0);
    const uint32_t due = es_tick() + 5;
    int x = 0;
    es_pri_alt
    {
        es_alt_from(due + STORY_PATIENCE_MS) EXPECT(false);
        es_alt_recv(idle, &x) EXPECT(false);
        es_alt_from(due) x = 1;
    }
    EXPECT(x == 1 && !es_tick_is_after(due, es_tick()));
}

static ints left, right;

/* At each moment one of the two channels has a value. */
static void moves_the_value(void)
{
    for (int x;;)
        es_chan_send(right, 1), es_chan_recv(left, &x), es_chan_send(left, 1), es_chan_recv(right, &x);
}

REAL_STORY(the_skip_is_not_chosen_while_some_guard_is_always_ready, rounds(2000000), "")
{
    ints idle = filled(0);
    int x;
    left = filled(1), right = filled(1);
    es_chan_recv(right, &x);
    const es_pid mover = es_spawn(moves_the_value);
    for (long i = rounds(2000000); i > 0; i--)
        es_pri_alt
        {
            es_alt_recv(left, &x) es_chan_send(left, 1);
            for (int k = 0; k < 100; k++)
                es_alt_recv(idle, &x) EXPECT(false);
            es_alt_recv(right, &x) es_chan_send(right, 1);
            es_alt_skip EXPECT(false);
        }
    es_send_exit(mover, es_am_kill);
}

typedef struct {
} nothing;

static void signals_twice(es_chan_out(nothing) out)
{
    EXPECT(es_chan_send(out, (nothing){}) == ES_OK);
    es_alt
        es_alt_send(out, &(nothing){}) EXPECT(es_alt_error() == ES_OK);
}

STORY(an_empty_struct_is_a_value_and_writes_no_byte, "")
{
    for (int capacity = 0; capacity < 3; capacity++) {
        es_chan(nothing) c = es_chan_new(nothing, capacity);
        struct {
            nothing value;
            char behind;
        } got = {.behind = 7};
        es_spawn(signals_twice, es_out(c));
        es_alt
            es_alt_recv(c, &got.value) EXPECT(es_alt_error() == ES_OK);
        EXPECT(es_chan_recv(c, &got.value) == ES_OK && es_chan_recv(c, &got.value) == ES_ECLOSED &&
               got.behind == 7);
    }
}
