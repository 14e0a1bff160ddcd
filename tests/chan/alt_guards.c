/* alt_guards.c - proves which guard of an es_alt is chosen, when, and with which value. */
#include "outcome.h"
#include <engset/chan.h>
#include <engset/stream.h>

ES_ATOMS(letter, alt, alt_changed);

static void sends_7_after_10_ms(es_chan_out(int) out)
{
    es_sleep(10);
    EXPECT(es_chan_send(out, 7) == ES_OK);
    waits();
}

/* ---- time ---- */

SIMULATED_STORY(of_several_timeouts_the_earliest_is_chosen, "")
{
    static const struct {
        int64_t times_ms[3];
        int chosen;
    } rows[] = {{{10, 20, 30}, 0}, {{20, 10, 30}, 1}, {{30, 20, 10}, 2},
                {{10, 10, 10}, 0}, {{5, 0, 5}, 1},    {{ES_INFINITY, 10, ES_INFINITY}, 1}};
    es_chan(int) c = es_chan_new(int, 0);
    for (size_t row = 0; row < sizeof rows / sizeof *rows; row++) {
        int chosen = -1, value;
        int64_t begun_ns = es_now_ns();
        es_pri_alt
        {
            es_alt_recv(c, &value) chosen = 9;
            for (int i = 0; i < 3; i++)
                es_alt_after(rows[row].times_ms[i]) chosen = i;
        }
        EXPECT(chosen == rows[row].chosen);
        EXPECT((es_now_ns() - begun_ns) / 1000000 == rows[row].times_ms[rows[row].chosen]);
    }
}

SIMULATED_STORY(a_partner_that_comes_in_time_wins_over_a_timeout_that_stands_first, "")
{
    static const int64_t times_ms[] = {11, ES_INFINITY, INT64_MAX};
    for (int i = 0; i < 3; i++) {
        es_chan(int) c = es_chan_new(int, 0);
        int value = 0;
        es_spawn(sends_7_after_10_ms, es_out(c));
        es_pri_alt
        {
            es_alt_after(times_ms[i]) value = -1;
            es_alt_recv(c, &value) EXPECT(es_alt_error() == ES_OK);
        }
        EXPECT(value == 7);
    }
}

static void waits_until(uint32_t tick)
{
    es_alt
        es_alt_at(tick)
        {
        }
}

SIMULATED_STORY(a_tick_is_waited_for_unless_it_has_passed, "")
{
    uint32_t begun = es_tick();
    EXPECT(took_ms(waits_until(begun + 25)) == 25 && es_tick() == begun + 25);
    EXPECT(took_ms(waits_until(begun + 25)) == 0);
    EXPECT(took_ms(waits_until(begun)) == 0);
    EXPECT(took_ms(waits_until(begun + 26)) == 1);
}

static void waits_for_a_time(es_term time_ms)
{
    int64_t ms = 0;
    EXPECT(es_match(time_ms, &ms));
    es_alt
        es_alt_after(ms)
        {
        }
}

SIMULATED_STORY(a_negative_time_and_a_wait_that_nothing_can_end_are_errors, "")
{
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, alt), waits_for_a_time, -2));
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, alt), waits_for_a_time, ES_INFINITY));
    EXPECT(process_ends_with(es_am_normal, waits_for_a_time, 0));
}

/* ---- channels ---- */

SIMULATED_STORY(each_of_many_guards_can_be_the_chosen_one, "")
{
    static const int counts[] = {1, ESI_ALT_FEW, ESI_ALT_FEW + 1, 2 * ESI_ALT_FEW + 1};
    es_chan(int) all[2 * ESI_ALT_FEW + 1];
    for (int i = 0; i < counts[3]; i++)
        all[i] = es_chan_new(int, 1);
    for (int row = 0; row < 4; row++)
        for (int ready = 0; ready < counts[row]; ready++) {
            int chosen = -1, value = 0;
            if (ready % 2)
                EXPECT(es_chan_send(all[ready], 7) == ES_OK);
            else
                es_spawn(sends_7_after_10_ms, es_out(all[ready]));
            es_alt {
                for (int i = 0; i < counts[row]; i++)
                    es_alt_recv(all[i], &value) chosen = i;
            }
            EXPECT(chosen == ready && value == 7);
        }
    int64_t before = info_at_rest(es_self()).memory_bytes;
    es_alt {
        for (int i = 0; i < counts[3]; i++)
            es_alt_skip
            {
            }
    }
    EXPECT(info_at_rest(es_self()).memory_bytes == before);
}

typedef struct {
    char text[17];
} label;
typedef struct {
    char text[100];
} page;

static struct {
    es_chan(char) small;
    es_chan(label) middle;
    es_chan(page) large;
} sizes;

static void offers_three_sizes(void)
{
    const char x = 'x';
    const label l = {"sixteen letters."};
    const page p = {{'p', [99] = 'q'}};
    for (;;)
        es_alt {
            es_alt_send(sizes.middle, &l)
            {
            }
            es_alt_send(sizes.small, &x)
            {
            }
            es_alt_send(sizes.large, &p)
            {
            }
        }
}

SIMULATED_STORY(values_of_different_sizes_wait_side_by_side, "")
{
    char x = 0;
    label l = {""};
    page p = {""};
    sizes.small = es_chan_new(char, 0);
    sizes.middle = es_chan_new(label, 0);
    sizes.large = es_chan_new(page, 0);
    es_pid pid = es_spawn(offers_three_sizes);
    let_all_come_to_rest();
    EXPECT(es_chan_recv(sizes.middle, &l) == ES_OK && memcmp(l.text, "sixteen letters.", 17) == 0);
    let_all_come_to_rest();
    EXPECT(es_chan_recv(sizes.small, &x) == ES_OK && x == 'x');
    let_all_come_to_rest();
    EXPECT(es_chan_recv(sizes.large, &p) == ES_OK && p.text[0] == 'p' && p.text[99] == 'q');
    es_send_exit(pid, es_am_kill);
}

SIMULATED_STORY(a_guard_whose_condition_is_false_does_nothing, "")
{
    es_chan(int) full = es_chan_new(int, 1), empty = es_chan_new(int, 1);
    int value = 0, chosen = 0, asked = 0;
    EXPECT(es_chan_send(full, 1) == ES_OK);
    es_pri_alt
    {
        es_alt_recv_if(asked++ > 5, full, &value) chosen = 1;
        es_alt_send_if(asked++ > 5, empty, &value) chosen = 2;
        es_alt_after(5) chosen = 3;
    }
    EXPECT(chosen == 3 && value == 0 && asked == 2);
    EXPECT(es_chan_recv_wait(empty, &value, 0) == ES_ETIMEOUT && es_chan_recv(full, &value) == ES_OK);
}

SIMULATED_STORY(a_channel_may_stand_in_two_guards, "")
{
    es_chan(int) c = es_chan_new(int, 0), other = es_chan_new(int, 0);
    int first = 0, second = 0, chosen = 0;
    es_spawn(sends_7_after_10_ms, es_out(c));
    es_pri_alt
    {
        es_alt_recv(c, &first) chosen = 1;
        es_alt_recv(other, &second) chosen = 2;
        es_alt_recv(c, &second) chosen = 3;
    }
    EXPECT(chosen == 1 && first == 7 && second == 0);
    EXPECT(es_chan_send_wait(c, 1, 0) == ES_ETIMEOUT);
}

static void holds_for_10_ms(void *end)
{
    (void)end;
    es_sleep(10);
}

SIMULATED_STORY(a_channel_that_is_closed_during_the_wait_is_chosen_with_an_error, "")
{
    for (int closed = 0; closed < 2; closed++) {
        es_chan(int) from = es_chan_new(int, 0), to = es_chan_new(int, 0);
        int value = 5, chosen = -1;
        es_spawn(holds_for_10_ms, closed ? (void *)es_in(to) : (void *)es_out(from));
        es_alt {
            es_alt_recv(from, &value) chosen = es_alt_error() == ES_ECLOSED ? 0 : 9;
            es_alt_send(to, &closed) chosen = es_alt_error() == ES_ECLOSED ? 1 : 9;
        }
        EXPECT(chosen == closed && value == 5);
    }
}

SIMULATED_STORY(a_channel_that_is_gone_is_ready, "")
{
    es_chan(int) c = es_chan_new(int, 1);
    int value = 0;
    es_err error = ES_OK;
    EXPECT(es_chan_close(c) == ES_OK);
    es_alt {
        es_alt_send(c, &value) error = es_alt_error();
        es_alt_skip
        {
        }
    }
    EXPECT(error == ES_ECLOSED);
}

static es_chan(int) unchosen;

static void chooses_the_mailbox(void)
{
    int value;
    es_send(es_self(), letter);
    es_pri_alt
    {
        es_alt_message
        {
        }
        es_alt_recv(unchosen, &value)
        {
        }
    }
}

SIMULATED_STORY(an_end_belongs_to_the_process_whose_guard_was_not_chosen, "")
{
    unchosen = es_chan_new(int, 1);
    EXPECT(process_ends_with(es_am_normal, chooses_the_mailbox));
    EXPECT(es_chan_send(unchosen, 1) == ES_ECLOSED);
}

static void receives(es_chan_in(int) in)
{
    int value = 0;
    EXPECT(es_chan_recv(in, &value) == ES_OK && value == 1);
}

SIMULATED_STORY(a_guard_at_an_end_on_which_another_process_waits_is_an_error, "")
{
    unchosen = es_chan_new(int, 0);
    es_spawn(receives, es_in(unchosen));
    let_all_come_to_rest();
    EXPECT(process_ends_with(es_am_not_owner, chooses_the_mailbox));
    EXPECT(es_chan_send(unchosen, 1) == ES_OK);
}

static void has_fewer_guards_the_second_time(void)
{
    int passes = 0;
    es_alt {
        if (passes++ == 0) {
            es_alt_skip passes++;
        }
    }
}

SIMULATED_STORY(a_block_whose_chosen_guard_is_missing_the_second_time_ends_the_process, "")
{
    EXPECT(process_ends_with(alt_changed, has_fewer_guards_the_second_time));
}

/* ---- objects ---- */

typedef struct {
    int64_t number;
    char bytes[1000];
} frame;
ES_STRUCT(frame, number, bytes);

static void gives_two(es_chan_out(frame *) out)
{
    for (int i = 1; i <= 2; i++) {
        es_sleep(i == 1 ? 10 : 0);
        frame *f = es_new(frame);
        f->number = i;
        EXPECT(es_chan_give(out, f) == NULL);
    }
}

SIMULATED_STORY(an_object_that_a_guard_receives_belongs_to_the_receiver, "")
{
    es_chan(frame *) c = es_chan_new(frame *, 0);
    es_spawn(gives_two, es_out(c));
    for (int i = 1; i <= 2; i++) { /* first the receiver waits, then the giver */
        frame *f = NULL;
        int64_t before = info_at_rest(es_self()).memory_bytes;
        es_alt
            es_alt_recv(c, &f)
            {
            }
        EXPECT(f && f->number == i && info_at_rest(es_self()).memory_bytes >= before + (int64_t)sizeof *f);
        es_free(f);
    }
}

static void sends_a_pointer_among_objects(void)
{
    es_chan(frame *) c = es_chan_new(frame *, 2);
    frame *f = NULL;
    EXPECT(es_chan_give(c, es_new(frame)) == NULL);
    es_alt
        es_alt_send(c, &f)
        {
        }
}

SIMULATED_STORY(a_guard_sends_no_plain_value_among_objects, "")
{
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, alt), sends_a_pointer_among_objects));
}

/* ---- the mailbox ---- */

SIMULATED_STORY(a_message_ends_the_wait_only_if_the_mailbox_is_a_guard, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    int value = 0;
    es_send_after(5, es_self(), letter);
    es_spawn(sends_7_after_10_ms, es_out(c));
    es_alt
        es_alt_recv(c, &value)
        {
        }
    EXPECT(value == 7 && there_is(letter));
}

SIMULATED_STORY(a_message_that_comes_later_chooses_the_first_guard_for_it, "")
{
    int chosen = 0;
    es_send_after(5, es_self(), letter);
    es_pri_alt
    {
        es_alt_after(6) chosen = 1;
        es_alt_message chosen = 2;
        es_alt_message chosen = 3;
    }
    EXPECT(chosen == 2 && there_is(letter));
    es_alt {
        es_alt_message chosen = 4;
        es_alt_after(6) chosen = 5;
    }
    EXPECT(chosen == 5);
}

/* ---- descriptors ---- */

static void writes_after_10_ms(int *fd)
{
    es_sleep(10);
    EXPECT(es_write(*fd, "x", 1, ES_INFINITY) == 1);
}

static int which_is_readable(int first, int second)
{
    int chosen = -1;
    es_pri_alt
    {
        es_alt_after(100)
        {
        }
        es_alt_readable(first) chosen = 0;
        es_alt_readable(second) chosen = 1;
    }
    return chosen;
}

SIMULATED_STORY(of_two_descriptors_the_one_with_data_or_an_end_is_chosen, "")
{
    int fds[2][2];
    char byte;
    EXPECT(es_pipe(fds[0]) == ES_OK && es_pipe(fds[1]) == ES_OK);
    for (int i = 0; i < 4; i++) {
        es_spawn(writes_after_10_ms, &fds[i % 2][1]);
        EXPECT(which_is_readable(fds[0][0], fds[1][0]) == i % 2);
        EXPECT(es_read(fds[i % 2][0], &byte, 1, ES_INFINITY) == 1);
    }
    EXPECT(which_is_readable(fds[0][0], fds[1][0]) == -1);
    EXPECT(es_close(fds[1][1]) == ES_OK && which_is_readable(fds[0][0], fds[1][0]) == 1);
}

static char many_bytes[1 << 16];

static void drains_after_10_ms(int *fd)
{
    es_sleep(10);
    while (es_read(*fd, many_bytes, sizeof many_bytes, es_now_ns()) > 0) {
    }
}

static bool is_writable_within(int fd, int64_t time_ms)
{
    bool is_writable = false;
    es_alt {
        es_alt_writable(fd) is_writable = true;
        es_alt_after(time_ms)
        {
        }
    }
    return is_writable;
}

SIMULATED_STORY(a_full_pipe_is_writable_when_it_has_been_read, "")
{
    int fds[2];
    EXPECT(es_pipe(fds) == ES_OK && is_writable_within(fds[1], 0));
    while (es_write(fds[1], many_bytes, sizeof many_bytes, es_now_ns()) > 0) {
    }
    es_pid reader = es_spawn(drains_after_10_ms, &fds[0]);
    EXPECT(!is_writable_within(fds[1], 5) && is_writable_within(fds[1], 100));
    wait_for_end(reader);
}

SIMULATED_STORY(a_descriptor_that_is_not_open_is_ready, "")
{
    int fds[2];
    EXPECT(es_pipe(fds) == ES_OK && es_close(fds[1]) == ES_OK && is_writable_within(fds[1], 100));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
