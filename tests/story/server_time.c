/* server_time.c - idle times, and servers that go on with `continue`. */
#include "expect.h"
#include "server.h"
#include "base/fail.h"
#include "proc/call/call.h"

ES_ATOMS(none, ping);

ES_ATOM(heartbeat, "heartbeat");

static int64_t memory_after(es_pid p, int continues)
{
    es_info info = {0};
    for (int i = 0; i < continues; i++)
        EXPECT(es_is(es_call(p, continued, 5000), es_am_ok) && heard(continued, ES_TUPLE(continued, r)));
    es_sleep(1);
    EXPECT(es_process_info(p, &info));
    return info.memory_bytes;
}

SIMULATED_STORY(what_a_server_goes_on_with_is_not_kept, "")
{
    listen_to_it();
    es_pid p = started();
    int64_t before = memory_after(p, 2);
    EXPECT(memory_after(p, 20) == before);
}

typedef struct {
    int64_t count;
} sleeper;

static es_answer sleeper_call(sleeper *self, es_term request, es_from from)
{
    (void)from;
    int64_t n;
    if (es_match(request, &n))
        return es_with_timeout(es_reply(es_am_ok), n);
    return es_reply(self->count);
}

static es_answer sleeper_timeout(sleeper *self)
{
    self->count++;
    tell(es_am_timeout, es_from_atom(es_am_timeout));
    return es_noreply();
}

ES_SERVER(sleeper_server, sleeper, .call = sleeper_call, .timeout = sleeper_timeout);

/* Goes on `left` times by continue, and then by time-outs, until it is told to stop. */
typedef struct {
    int64_t left, timeouts;
} eager;

static es_answer eager_call(eager *self, es_term request, es_from from)
{
    (void)from;
    if (es_match(request, &self->left))
        return es_with_continue(es_reply(es_am_ok), 0);
    return es_reply(self->timeouts);
}

static es_answer eager_continue(eager *self, es_term what)
{
    (void)what;
    return --self->left > 0 ? es_with_continue(es_ok(), 0) : es_with_timeout(es_ok(), 0);
}

static es_answer eager_timeout(eager *self)
{
    self->timeouts++;
    return es_with_timeout(es_ok(), 0);
}

ES_SERVER(eager_server, eager, .call = eager_call, .continued = eager_continue, .timeout = eager_timeout);

STORY(what_is_asked_for_at_once_for_ever_takes_no_stack_and_lets_others_in, "GSV-28")
{
    enum { MANY = 100000 };
    es_pid pid = es_start_link(&eager_server, none);
    es_term answer = es_call(pid, MANY, 20000);
    EXPECT(es_is(answer, es_am_ok));
    es_drop(answer);
    int64_t before = 0, after;
    do {
        after = before;
        answer = es_call(pid, get, 20000); /* a message ends the time-out */
        EXPECT(es_match(answer, &before));
        es_drop(answer);
        answer = es_call(pid, 1, 20000);
        es_drop(answer);
        es_yield();
    } while (before == after || before < 3);
    EXPECT(es_stop_process(pid, es_am_normal, 20000) == ES_OK);
}

STORY(an_idle_time_is_over_when_no_message_comes, "GSV-27 GSV-28")
{
    int64_t count = -1;
    listen_to_it();
    es_pid p = es_start(&sleeper_server, none);
    es_drop(es_call(p, 3, 5000));
    EXPECT(heard(es_am_timeout, es_am_timeout));
    EXPECT(es_match(es_call(p, get, 5000), &count) && count == 1);
    es_sys_suspend(p);
    es_send(p, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), first), 0));
    es_send(p, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), second), get));
    es_sys_resume(p);
    EXPECT(got(ES_TUPLE(first, es_am_ok)));
    EXPECT(got(ES_TUPLE(second, 1))); /* a message waited, so there was no time-out */
    EXPECT(is_quiet());
    es_drop(es_call(p, 0, 5000));
    EXPECT(heard(es_am_timeout, es_am_timeout)); /* no message waits, so the time-out comes at once */
}

SIMULATED_STORY(a_message_before_an_idle_time_is_over_ends_it, "GSV-27")
{
    int64_t count = -1;
    listen_to_it();
    es_pid p = es_start(&sleeper_server, none);
    es_drop(es_call(p, 3, 5000));
    EXPECT(es_match(es_call(p, get, 5000), &count) && count == 0);
    EXPECT(is_quiet());
}

static es_answer busy_init(sleeper *self, es_term args)
{
    (void)self, (void)args;
    es_send(es_self(), ping);
    EXPECT(got(ping));
    return es_with_continue(es_ok(), 0);
}

static es_answer busy_continued(sleeper *self, es_term what)
{
    (void)self, (void)what;
    return es_ok();
}

ES_SERVER(busy_server, sleeper, .init = busy_init, .continued = busy_continued, .call = sleeper_call);

SIMULATED_STORY(a_receive_in_init_a_continue_and_an_ended_idle_time_leave_no_memory, "")
{
    const int64_t plain_bytes = memory_after(es_start(&sleeper_server, none), 0);
    const es_pid p = es_start(&busy_server, none);
    EXPECT_INT(memory_after(p, 0), plain_bytes);
    es_drop(es_call(p, 3000, 5000));
    es_drop(es_call(p, get, 5000));
    EXPECT_INT(memory_after(p, 0), plain_bytes);
}

SIMULATED_STORY(what_sys_asks_begins_an_idle_time_anew, "GSV-27")
{
    listen_to_it();
    es_pid p = es_start(&sleeper_server, none);
    es_drop(es_call(p, 30, 5000));
    for (int i = 0; i < 3; i++) {
        es_sleep(20);
        es_term state = es_none();
        EXPECT(es_sys_get_state(p, &state) == ES_OK);
        es_drop(state);
    }
    es_sleep(29);
    EXPECT(!is_heard(es_am_timeout, es_am_timeout));
    es_sleep(2);
    EXPECT(is_heard(es_am_timeout, es_am_timeout));
    es_drop(es_call(p, 30, 5000));
    es_sys_suspend(p);
    es_sleep(100);
    es_sys_resume(p);
    es_sleep(29);
    EXPECT(!is_heard(es_am_timeout, es_am_timeout));
    es_sleep(2);
    EXPECT(is_heard(es_am_timeout, es_am_timeout));
}

SIMULATED_STORY(a_heartbeat_leaves_an_idle_time_alone, "")
{
    listen_to_it();
    es_pid p = es_start(&sleeper_server, none);
    es_drop(es_call(p, 30, 5000));
    es_sleep(20);
    es_term answer = es_none();
    EXPECT(esi_try_call_as(es_from_atom(es_am_system), es_lend(ES_T(p)), es_lend(ES_T(heartbeat)), 5000,
                           &answer) == ES_OK);
    es_drop(answer);
    es_sleep(9);
    EXPECT(!is_heard(es_am_timeout, es_am_timeout));
    es_sleep(2); /* 31 ms after the call; 19 ms would be left if the idle time had begun anew */
    EXPECT(is_heard(es_am_timeout, es_am_timeout));
}

/* The time-out of the first idle time is in the mailbox when the second one begins. It came behind the
 * message that ended the first. */
SIMULATED_STORY(an_idle_time_that_is_over_too_late_does_not_end_the_next_one, "GSV-27 GSV-28")
{
    listen_to_it();
    es_pid p = es_start(&sleeper_server, none);
    es_drop(es_call(p, 30, 5000));
    EXPECT(es_suspend(p) == ES_OK);
    es_send(p, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), first), 30));
    es_sleep(40);
    EXPECT(es_resume(p) == ES_OK);
    EXPECT(got(ES_TUPLE(first, es_am_ok)));
    es_sleep(29);
    EXPECT(!is_heard(es_am_timeout, es_am_timeout));
    es_sleep(2);
    EXPECT(is_heard(es_am_timeout, es_am_timeout));
    EXPECT(is_quiet());
}

/* As `eager`, but leaves each callback by es_answer_now(). */
typedef struct {
    int64_t left, timeouts;
    bool waits; /* the last continue is answered with an idle time */
} hasty;

static es_answer hasty_init(hasty *self, es_term args)
{
    if (es_match(args, &self->left))
        es_answer_now(es_with_continue(es_ok(), 0));
    es_answer_now(es_ok());
}

static es_answer hasty_call(hasty *self, es_term request, es_from from)
{
    (void)from;
    if (es_match(request, &self->left)) {
        self->waits = true;
        es_answer_now(es_with_continue(es_reply(es_am_ok), 0));
    }
    es_answer_now(es_reply(ES_TUPLE(self->left, self->timeouts)));
}

static es_answer hasty_continue(hasty *self, es_term what)
{
    (void)what;
    if (--self->left > 0)
        es_answer_now(es_with_continue(es_ok(), 0));
    es_answer_now(self->waits ? es_with_timeout(es_ok(), 30) : es_ok());
}

static es_answer hasty_timeout(hasty *self)
{
    tell(es_am_timeout, es_from_atom(es_am_timeout));
    if (++self->timeouts % 50)
        es_answer_now(es_with_timeout(es_ok(), 0));
    es_answer_now(es_ok());
}

ES_SERVER(hasty_server, hasty, .init = hasty_init, .call = hasty_call, .continued = hasty_continue,
          .timeout = hasty_timeout);

static bool has_counted(es_pid pid, int64_t left, int64_t timeouts)
{
    es_term answer = es_call(pid, get, 20000);
    bool is_so = es_match(answer, ES_TUPLE(left, timeouts));
    es_drop(answer);
    return is_so;
}

STORY(what_callbacks_that_are_left_early_ask_for_takes_no_stack, "GSV-28")
{
    enum { MANY = 20000 };
    listen_to_it();
    es_pid pid = es_start_link(&hasty_server, MANY);
    EXPECT(has_counted(pid, 0, 0)); /* init's continues were handled before this call */
    es_drop(es_call(pid, MANY, 20000));
    EXPECT(heard(es_am_timeout, es_am_timeout)); /* no message came: 30 ms after the last answer */
    for (int i = 1; i < 50; i++)
        EXPECT(heard(es_am_timeout, es_am_timeout)); /* and then at once, again and again */
    EXPECT(has_counted(pid, 0, 50));
    EXPECT(es_stop_process(pid, es_am_normal, 20000) == ES_OK);
}

STORY(a_message_that_waits_survives_a_continue_that_is_left_early, "")
{
    listen_to_it();
    es_start(&early_server, WITH_A_MESSAGE);
    EXPECT(heard(first, WITH_A_MESSAGE) && heard(third, 1));
    EXPECT(heard(es_am_info, second));
    EXPECT(is_quiet());
}

/* Leaves each callback by es_answer_now() with a continue while a message waits, and counts the
 * allocations. */
typedef struct {
    int64_t left, allocated;
} piling;

enum { UNTIL_NEVER = 1 << 30 };

static es_answer piling_init(piling *self, es_term args)
{
    EXPECT(es_match(args, &self->left));
    es_cast(es_self(), first);
    esi_fail_after(UNTIL_NEVER);
    es_answer_now(es_with_continue(es_ok(), 0));
}

static es_answer piling_continue(piling *self, es_term what)
{
    (void)what;
    if (--self->left > 0)
        es_answer_now(es_with_continue(es_ok(), 0));
    self->allocated = UNTIL_NEVER - (int64_t)atomic_load(&esi_fail_armed);
    esi_fail_stop();
    return es_ok();
}

static es_answer piling_cast(piling *self, es_term message)
{
    (void)message;
    tell(first, es_lend(ES_TUPLE(self->left, self->allocated)));
    return es_ok();
}

ES_SERVER(piling_server, piling, .init = piling_init, .continued = piling_continue, .cast = piling_cast);

/* A time-out message for each round would stay until the last one. (With a checker, each round uses a new
 * stack, since the old one was left.) */
STORY(rounds_of_continue_in_front_of_a_message_take_no_memory, "")
{
    enum { ROUNDS = 20000, STACKS = ESI_ASAN || ESI_TSAN ? ROUNDS : 0 };
    int64_t left = -1, allocated = -1;
    listen_to_it();
    es_start(&piling_server, ROUNDS);
    es_receive {
        es_case(ES_TUPLE(es_am_event, first, ES_TUPLE(&left, &allocated))) {
        }
        es_after(60000) {
        }
    }
    EXPECT(left == 0 && allocated >= 0);
    EXPECT(allocated < STACKS + ROUNDS / 10);
}

static int64_t early_memory_after(es_pid p, int rounds)
{
    es_info info = {0};
    for (int i = 0; i < rounds; i++)
        es_drop(es_call(p, slow, 5000));
    es_drop(es_call(p, get, 5000));
    es_sleep(1);
    EXPECT(es_process_info(p, &info));
    return info.memory_bytes;
}

SIMULATED_STORY(what_a_callback_went_on_with_is_not_kept_when_that_is_left_early, "")
{
    es_pid p = es_start(&early_server, 0);
    int64_t before = early_memory_after(p, 2);
    EXPECT(early_memory_after(p, 20) == before);
}

/* The server answers with an idle time of 0 while `no_message`, a request of sys, waits. As in OTP, that
 * request does not end the idle time. */
static void expect_timeout_in_spite_of(es_pid p, es_literal no_message)
{
    EXPECT(es_suspend(p) == ES_OK);
    es_send(p, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), first), 0));
    es_send(p, no_message);
    EXPECT(es_resume(p) == ES_OK);
    EXPECT(got(ES_TUPLE(first, es_am_ok)));
    EXPECT(got(ES_TUPLE(second, ES_ANY)));
    EXPECT(heard(es_am_timeout, es_am_timeout));
}

SIMULATED_STORY(an_idle_time_of_0_is_ended_by_a_message_alone, "GSV-28")
{
    listen_to_it();
    es_pid p = es_start(&sleeper_server, none);
    expect_timeout_in_spite_of(p, ES_TUPLE(es_am_system, ES_TUPLE(es_self(), second), heartbeat));
    expect_timeout_in_spite_of(p, ES_TUPLE(es_am_system, ES_TUPLE(es_self(), second), es_am_get_state));
    es_drop(es_call(p, 30, 5000));
    EXPECT(es_suspend(p) == ES_OK);
    es_send(p, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), first), 0));
    es_sleep(40); /* the time-out of the 30 ms comes behind this message */
    EXPECT(es_resume(p) == ES_OK);
    EXPECT(got(ES_TUPLE(first, es_am_ok)));
    EXPECT(heard(es_am_timeout, es_am_timeout));
    EXPECT(is_quiet());
}

typedef struct {
    int64_t n;
} parcel;

ES_STRUCT(parcel, n);

/* `how` selects what it does with a parcel. 0: ignores it; 1: leaves the callback early; 2: takes it and
 * leaves early. */
typedef struct {
    int64_t how;
} taker;

static es_answer taker_init(taker *self, es_term args)
{
    es_match(args, &self->how);
    return es_ok();
}

static es_answer taker_info(taker *self, es_term message)
{
    if (es_is(message, ping)) {
        tell(es_am_info, message);
        return es_noreply();
    }
    if (self->how == 0)
        return es_noreply();
    if (self->how == 2) {
        parcel *given = es_struct_of(parcel, message);
        int64_t n = -1;
        /* The message is still visible as a tuple. */
        EXPECT(es_match(message, ES_TUPLE(ES_ANY, &n)) && n == given->n);
        es_free(given);
    }
    es_answer_now(es_with_continue(es_ok(), 0));
}

static es_answer taker_continue(taker *self, es_term what)
{
    (void)self, (void)what;
    es_answer_now(es_ok());
}

ES_SERVER(taker_server, taker, .init = taker_init, .info = taker_info, .continued = taker_continue);

static int64_t memory_after_parcels(es_pid p, int count)
{
    es_info info = {0};
    for (int i = 0; i < count; i++) {
        parcel *given = es_new(parcel);
        given->n = i;
        es_give(p, given);
    }
    es_sleep(20);
    EXPECT(es_process_info(p, &info));
    return info.memory_bytes;
}

SIMULATED_STORY(of_a_parcel_nothing_is_kept, "")
{
    for (int how = 0; how <= 2; how++) {
        es_pid p = es_start(&taker_server, how);
        int64_t before = memory_after_parcels(p, 2);
        EXPECT(memory_after_parcels(p, 20) == before);
    }
}

STORY(what_stands_behind_a_parcel_that_was_taken_is_not_lost, "")
{
    listen_to_it();
    es_pid p = es_start(&taker_server, 2);
    EXPECT(es_suspend(p) == ES_OK);
    es_give(p, es_new(parcel));
    es_send(p, ping);
    EXPECT(es_resume(p) == ES_OK);
    EXPECT(heard(es_am_info, ping));
}

STORY(a_server_goes_on_though_it_does_not_know_with_what, "")
{
    es_pid p = es_start(&breaker_server, none);
    for (int i = 0; i < 3; i++)
        EXPECT(es_is(es_call(p, continued, 5000), es_am_ok));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
