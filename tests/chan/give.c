/* give.c - proves what becomes of objects and ends that are given through channels, of reasons, and of
 * ends that are passed to a new process. */
#include "story.h"
#include <engset/chan.h>
#include <engset/stream.h>
#include <engset/task.h>
#include <poll.h>
#include <string.h>

ES_ATOMS(done, broken);

typedef struct {
    int64_t number;
    uint8_t bytes[4000];
} frame;
ES_STRUCT(frame, number, bytes);

static es_pid boss;

/* ---- objects ---- */

static void adds_one(es_chan_in(frame *) in)
{
    frame *f;
    while (es_chan_recv(in, &f) == ES_OK) {
        f->number++;
        es_give(boss, f);
    }
}

STORY(an_object_changes_its_owner_without_a_copy, "CHN-14")
{
    es_chan(frame *) c = es_chan_new(frame *, 0);
    boss = es_self();
    es_spawn(adds_one, es_in(c));
    frame *f = es_new(frame);
    uintptr_t address = (uintptr_t)f;
    f->number = 41;
    EXPECT(es_chan_give(es_out(c), f) == NULL);
    es_receive {
        es_case_struct(frame, back)
            EXPECT(back->number == 42 && (uintptr_t)back == address);
        es_after(STORY_PATIENCE_MS)
            EXPECT(!"it did not come back");
    }
}

STORY(an_object_that_is_not_sent_stays_with_its_owner, "")
{
    es_chan(frame *) c = es_chan_new(frame *, 1);
    frame *first = es_new(frame), *second = es_new(frame);
    EXPECT(es_chan_give(c, first) == NULL);
    frame *rest = es_chan_give_wait(c, second, 1);
    EXPECT(rest != NULL && es_last_error() == ES_ETIMEOUT);
    es_chan_close(es_in(c));
    rest = es_chan_give(c, rest);
    EXPECT(rest != NULL && es_last_error() == ES_ECLOSED);
    es_free(rest);
}

static void gives_and_waits(es_chan_out(frame *) out)
{
    es_send(boss, go);
    frame *rest = es_chan_give(out, es_new(frame));
    es_free(rest);
    es_send(boss, done);
}

STORY(an_object_of_a_process_that_is_killed_meanwhile_is_freed, "")
{
    es_chan(frame *) c = es_chan_new(frame *, 0);
    frame *f = NULL;
    boss = es_self();
    es_pid pid = es_spawn(gives_and_waits, es_out(c));
    es_ref ref = es_monitor(pid);
    EXPECT(got(go));
    es_sleep(1);
    es_send_exit(pid, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    EXPECT(es_chan_recv(c, &f) == ES_ECLOSED && f == NULL);
}

static void sends_plainly(es_chan_out(frame *) out)
{
    frame *f = NULL;
    es_chan_send(out, f);
}

STORY(a_channel_carries_either_objects_or_plain_values, "")
{
    es_chan(frame *) c = es_chan_new(frame *, 2);
    es_ref ref;
    EXPECT(es_chan_give(c, es_new(frame)) == NULL);
    es_chan_share(es_out(c));
    es_spawn_monitor(&ref, sends_plainly, es_out(c));
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_TUPLE(es_am_badarg, ES_ANY))));
}

/* ---- ends ---- */

static void ends_without_using_it(es_chan_out(int) out)
{
    (void)out;
}

STORY(an_end_belongs_to_the_process_that_was_started_with_it, "CHN-08")
{
    es_chan(int) c = es_chan_new(int, 0);
    int value;
    es_spawn(ends_without_using_it, es_out(c));
    EXPECT(es_chan_recv(es_in(c), &value) == ES_ECLOSED);
}

typedef es_chan_out(int) reply_end;

static void serves(es_chan_in(reply_end) requests)
{
    reply_end reply;
    for (int i = 1; es_chan_recv(requests, &reply) == ES_OK; i++)
        es_chan_send(reply, i);
}

static void asks_and_ends(es_chan_out(reply_end) requests)
{
    es_chan(int) reply = es_chan_new(int, 0);
    int value = 0;
    EXPECT(es_chan_give(requests, es_out(reply)) == NULL);
    EXPECT(es_chan_recv(reply, &value) == ES_OK && value > 0);
    es_send(boss, done);
}

STORY(an_end_can_be_given_through_a_channel, "")
{
    es_chan(reply_end) requests = es_chan_new(reply_end, 1);
    boss = es_self();
    es_chan_share(es_out(requests));
    es_spawn(serves, es_in(requests));
    for (int i = 0; i < 3; i++)
        es_spawn(asks_and_ends, es_out(requests));
    EXPECT(got(done) && got(done) && got(done));
}

STORY(an_end_in_a_channel_that_nobody_reads_is_closed, "CHN-08")
{
    es_chan(reply_end) requests = es_chan_new(reply_end, 1);
    es_chan(int) reply = es_chan_new(int, 0);
    int value;
    EXPECT(es_chan_give(requests, es_out(reply)) == NULL);
    es_chan_close(requests);
    EXPECT(es_chan_recv(es_in(reply), &value) == ES_ECLOSED);
}

/* ---- reasons ---- */

static void ends_with_a_reason(es_chan_out(int) out)
{
    (void)out;
    es_exit(ES_TUPLE(broken, "by purpose"));
}

STORY(the_other_side_can_ask_why_a_channel_was_closed, "")
{
    es_chan(int) c = es_chan_new(int, 0);
    int value;
    EXPECT(es_is_none(es_chan_reason(c)));
    es_spawn(ends_with_a_reason, es_out(c));
    EXPECT(es_chan_recv(es_in(c), &value) == ES_ECLOSED);
    es_term reason = es_chan_reason(es_in(c));
    EXPECT(es_match(reason, ES_TUPLE(broken, "by purpose")));
    es_drop(reason);
    c = es_chan_new(int, 0);
    es_chan_close_with(es_out(c), ES_TUPLE(done, 3));
    reason = es_chan_reason(es_in(c));
    EXPECT(es_match(reason, ES_TUPLE(done, 3)));
    es_drop(reason);
}

/* ---- descriptors and times as guards ---- */

static void writes_one(int *fd)
{
    es_sleep(1);
    EXPECT(es_write(*fd, "x", 1, ES_INFINITY) == 1);
    es_send(boss, done);
    es_sleep(ES_INFINITY);
}

/* Which guard is chosen: 1 the channel, 2 the descriptor, 3 the time. */
static int chooses(es_chan(int) c, int fd, int64_t time_ms)
{
    int chosen = 0, value;
    es_alt {
        es_alt_recv(c, &value) chosen = 1;
        es_alt_readable(fd) chosen = 2;
        es_alt_at(es_tick() + (uint32_t)time_ms) chosen = 3;
    }
    return chosen;
}

REAL_STORY(a_descriptor_can_be_a_guard, 1, "")
{
    es_chan(int) c = es_chan_new(int, 1);
    int fds[2];
    char byte;
    boss = es_self();
    EXPECT(es_pipe(fds) == ES_OK);
    EXPECT(chooses(c, fds[0], 1) == 3);
    es_pid pid = es_spawn(writes_one, &fds[1]);
    EXPECT(chooses(c, fds[0], STORY_PATIENCE_MS) == 2);
    EXPECT(got(done) && chooses(c, fds[0], 0) == 2);
    EXPECT(es_read(fds[0], &byte, 1, ES_INFINITY) == 1);
    EXPECT(chooses(c, fds[0], 0) == 3);
    es_chan_send(c, 1);
    EXPECT(chooses(c, fds[0], STORY_PATIENCE_MS) == 1);
    int chosen = 0;
    es_alt
        es_alt_writable(fds[1]) chosen = 1;
    EXPECT(chosen == 1);
    es_send_exit(pid, es_am_kill);
}

static void tries_to_send(es_chan_out(int) out)
{
    es_sleep(1);
    EXPECT(es_chan_send_wait(out, 7, 0) == ES_ETIMEOUT);
    es_send(boss, done);
}

REAL_STORY(a_descriptor_that_is_chosen_takes_the_process_off_the_channel, 1, "")
{
    es_chan(int) c = es_chan_new(int, 0), other = es_chan_new(int, 0);
    int fds[2], value = 0;
    boss = es_self();
    EXPECT(es_pipe(fds) == ES_OK);
    es_pid pid = es_spawn(writes_one, &fds[1]);
    EXPECT(chooses(c, fds[0], STORY_PATIENCE_MS) == 2 && got(done));
    es_spawn(tries_to_send, es_out(c));
    EXPECT(es_chan_recv_wait(other, &value, 20) == ES_ETIMEOUT && value == 0);
    EXPECT(got(done));
    es_send_exit(pid, es_am_kill);
}

static void waits_for_a_descriptor(int *fd)
{
    es_send(boss, go);
    es_alt
        es_alt_readable(*fd) EXPECT(!"nothing was written");
}

REAL_STORY(a_process_that_is_killed_leaves_no_watch, 1, "")
{
    int fds[2];
    boss = es_self();
    EXPECT(es_pipe(fds) == ES_OK);
    for (int i = 0; i < 20; i++) {
        es_ref ref;
        es_pid pid = es_spawn_monitor(&ref, waits_for_a_descriptor, &fds[0]);
        EXPECT(got(go));
        es_send_exit(pid, es_am_kill);
        EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    }
    EXPECT(es_write(fds[1], "x", 1, ES_INFINITY) == 1);
}

STORY(times_are_compared_over_the_wrap, "")
{
    uint32_t late = UINT32_MAX - 5;
    EXPECT(es_tick_is_after(late + 10, late) && !es_tick_is_after(late, late + 10));
    EXPECT(!es_tick_is_after(late, late));
}
