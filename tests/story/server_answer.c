/* server_answer.c - which answers each callback of a server may give, and what sys tells about the server. */
#include "outcome.h"
#include <engset/server.h>
#include <engset/sys.h>
#include <time.h>
#include "platform/clock.h"

ES_ATOMS(r, x, y, ignore, unknown, stop_reply, twice, no_answer, early, idle, then, a_server, ended,
         deferred);
ES_ATOMS(old, extra);

static es_pid boss;

typedef struct {
    es_term on_timeout;
    bool ends_early;
} puppet;

static void tells_deferred(void *unused)
{
    (void)unused;
    es_send(boss, deferred);
}

/* Gives the answer that `order` names. */
static es_answer obeys(puppet *self, es_term order)
{
    es_term next;
    int64_t ms;
    if (es_is(order, es_am_ok))
        return es_ok();
    if (es_is(order, es_am_stop))
        return es_stop(r);
    if (es_is(order, stop_reply))
        return es_stop_reply(r, x);
    if (es_is(order, ignore))
        return es_ignore();
    if (es_is(order, no_answer))
        return (es_answer){.what = 99};
    if (es_is(order, twice))
        (void)es_reply(x);
    if (es_is(order, twice) || es_is(order, es_am_reply))
        return es_reply(y);
    if (es_is(order, early)) {
        es_defer(tells_deferred, NULL);
        self->ends_early = true;
        es_answer_now(es_ok());
    }
    if (es_match(order, ES_TUPLE(then, &next)))
        return es_with_continue(es_ok(), next);
    if (!es_match(order, ES_TUPLE(idle, &ms, &next)))
        return es_unknown(order);
    self->on_timeout = es_keep(next);
    return es_with_timeout(es_ok(), ms);
}

static es_answer puppet_call(puppet *self, es_term request, es_from from)
{
    (void)from;
    return obeys(self, request);
}

static es_answer puppet_timeout(puppet *self)
{
    return obeys(self, self->on_timeout);
}

static void puppet_terminate(puppet *self, es_term reason)
{
    es_send(boss, ES_TUPLE(ended, reason));
    if (self->ends_early)
        es_answer_now(es_ok());
}

static es_err puppet_code_change(puppet *self, es_term from, es_term with)
{
    (void)self;
    return es_is(from, old) && es_is(with, extra) ? ES_OK : ES_EPROTO;
}

static es_term puppet_status(puppet *self, es_atom why)
{
    return es_keep(ES_TUPLE(self->ends_early ? es_am_error : x, why));
}

ES_SERVER(puppet_server, puppet, .init = obeys, .call = puppet_call, .cast = obeys, .info = obeys,
          .continued = obeys, .timeout = puppet_timeout, .terminate = puppet_terminate,
          .code_change = puppet_code_change, .format_status = puppet_status);

static es_answer tells_the_message(puppet *self, es_term message)
{
    (void)self;
    es_send(boss, message);
    return es_ok();
}

ES_SERVER(bare_server, puppet, .cast = obeys, .info = tells_the_message);

static es_pid started(void)
{
    boss = es_self();
    return es_start(&puppet_server, es_am_ok);
}

/* ---- answers ---- */

/* Has terminate run, with that reason? NULL: it has not. */
static bool has_ended_with(const char *reason)
{
    es_term got_it;
    es_receive {
        es_case(ES_TUPLE(ended, &got_it))
            return reason && reads(got_it, reason);
        es_after(10) {
        }
    }
    return !reason;
}

LOGGED_STORY(the_callbacks_without_a_caller_allow_the_same_answers)
{
    const struct {
        es_atom order;
        const char *reason;
    } rows[] = {{es_am_ok, NULL},
                {unknown, NULL},
                {es_am_stop, "r"},
                {stop_reply, "{bad_return_value,stop}"},
                {ignore, "{bad_return_value,ignore}"},
                {no_answer, "{bad_return_value,undefined}"},
                {es_am_reply, "{badarg,reply}"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        for (int callback = 0; callback < 4; callback++) {
            es_pid p = started();
            if (callback == 0)
                es_cast(p, rows[i].order);
            else if (callback == 1)
                es_send(p, rows[i].order);
            else if (callback == 2)
                es_cast(p, ES_TUPLE(then, rows[i].order));
            else
                es_cast(p, ES_TUPLE(idle, 5, rows[i].order));
            EXPECT(has_ended_with(rows[i].reason));
        }
}

SIMULATED_STORY(an_init_that_fails_calls_no_terminate_and_leaves_no_monitor, "")
{
    const es_atom orders[] = {es_am_stop, ignore, unknown, stop_reply, es_am_reply};
    es_ref ref;
    boss = es_self();
    for (int i = 0; i < 5; i++) {
        EXPECT(es_pid_is_none(es_start_monitor(&ref, &puppet_server, orders[i])));
        EXPECT(es_last_error() == (i == 1 ? ES_EIGNORE : ES_ECLOSED) && is_quiet());
    }
}

SIMULATED_STORY(a_call_has_one_reply_and_only_in_its_own_callback, "")
{
    es_term out = es_none();
    EXPECT(es_is(es_call(started(), twice, 100), x) && has_ended_with("{badarg,reply}"));
    EXPECT(es_try_call(started(), ES_TUPLE(then, es_am_reply), 100, &out) == ES_ECLOSED &&
           has_ended_with("{badarg,reply}"));
    es_pid p = started();
    EXPECT(es_try_call(p, es_am_ok, 10, &out) == ES_ETIMEOUT);
    es_cast(p, es_am_reply);
    EXPECT(has_ended_with("{badarg,reply}"));
}

SIMULATED_STORY(a_callback_that_is_left_runs_what_it_deferred_and_terminate_cannot_be_left, "")
{
    es_pid p = started();
    es_cast(p, early);
    EXPECT(got(deferred) && is_quiet());
    EXPECT(es_stop_process(p, r, 100) == ES_ECLOSED && detail_has("it exited with {badarg,answer}"));
    EXPECT(has_ended_with("r") && is_quiet());
}

SIMULATED_STORY(without_a_callback_for_it_the_idle_time_goes_to_info, "")
{
    boss = es_self();
    es_pid p = es_start(&bare_server, x);
    es_cast(p, ES_TUPLE(idle, 30, x));
    EXPECT(took_ms(EXPECT(got(es_am_timeout))) == 30);
    es_cast(p, ES_TUPLE(idle, ES_INFINITY, x));
    EXPECT(!got_within(ES_ANY, 3600000) && es_is_alive(p));
}

LOGGED_STORY(what_a_server_does_not_know_is_logged_once_for_each_kind)
{
    es_term out = es_none();
    es_pid p = started();
    for (int i = 1; i <= 2; i++) {
        es_cast(p, ES_TUPLE(x, i));
        es_cast(p, ES_TUPLE(y, i));
        es_send(p, ES_TUPLE(x, i));
        EXPECT(es_try_call(p, ES_TUPLE(x, i), 100, &out) == ES_ECLOSED);
        EXPECT(es_sys_suspend(p) == ES_OK && es_sys_resume(p) == ES_OK);
    }
    EXPECT(is_logged("gen_server puppet_server has no clause for the cast {x,1}") &&
           is_logged("the cast {y,1}"));
    EXPECT(is_logged("the message {x,1}") && is_logged("the call {x,1}") &&
           times_logged("has no clause") == 4);
}

/* ---- starting and stopping ---- */

SIMULATED_STORY(a_server_that_is_late_to_stop_ends_later_and_leaves_no_message, "")
{
    es_pid p = started();
    EXPECT(es_register(a_server, p) == ES_OK && es_suspend(p) == ES_OK);
    EXPECT(es_stop_process(a_server, r, 10) == ES_ETIMEOUT && es_resume(p) == ES_OK);
    EXPECT(has_ended_with("r") && is_quiet());
}

static void acknowledges(es_term what)
{
    es_init_ack(what);
    waits();
}

SIMULATED_STORY(a_function_is_not_started_under_a_taken_name, "")
{
    es_term answer = es_none();
    es_init_ack(x); /* no process waits for this one */
    EXPECT(es_start_function(ES_WITH(.name = "a_server"), acknowledges, x, &answer) == ES_OK &&
           es_is(answer, x));
    EXPECT(es_start_function(ES_WITH(.name = "a_server"), acknowledges, y, &answer) == ES_ETAKEN);
    EXPECT(es_start_function(NULL, exits, r, &answer) == ES_ECLOSED &&
           detail_has("it ended before es_init_ack(): r"));
}

CASE(a_thread_that_is_no_process_is_refused, 1, "")
{
    es_pid pid;
    es_term out;
    assert_int_equal(es_try_start(NULL, &puppet_server, es_am_ok, &pid, NULL), ES_ENOPROC);
    assert_int_equal(es_start_function(NULL, acknowledges, x, &out), ES_ENOPROC);
    assert_int_equal(es_stop_process(a_server, r, 0), ES_ENOPROC);
}

/* ---- sys ---- */

static bool has_status(es_pid p, es_atom state)
{
    es_term status = es_none(), kind = es_none(), misc = es_none();
    return es_sys_get_status(p, &status) == ES_OK &&
           es_match(status,
                    ES_TUPLE(es_am_status, p, &kind, ES_LIST(ES_NIL, state, es_self(), ES_NIL, &misc))) &&
           reads(kind, "{module,gen_server}") && reads(misc, "[{module,puppet_server},{state,{x,normal}}]");
}

SIMULATED_STORY(the_status_names_the_kind_the_parent_and_whether_the_server_is_suspended, "")
{
    boss = es_self();
    es_pid p = es_start_link(&puppet_server, es_am_ok);
    EXPECT(has_status(p, es_am_running));
    EXPECT(es_sys_suspend(p) == ES_OK && es_sys_suspend(p) == ES_OK && has_status(p, es_am_suspended));
    EXPECT(es_sys_trace(p, true) == ES_OK && es_sys_no_debug(p) == ES_OK && has_status(p, es_am_suspended));
    EXPECT(es_sys_resume(p) == ES_OK && has_status(p, es_am_running));
    EXPECT(es_sys_suspend(p) == ES_OK && es_stop_process(p, es_am_normal, 100) == ES_OK);
}

SIMULATED_STORY(a_state_is_undefined_unless_the_server_can_show_it, "")
{
    es_term state = es_none();
    es_pid p = es_start(&bare_server, x);
    EXPECT(es_sys_get_state(p, &state) == ES_OK && es_is(state, es_am_undefined));
    EXPECT(es_sys_replace_state(p, x) == ES_EINVAL && detail_has("{bad_state,x}"));
    EXPECT(es_sys_get_state(started(), &state) == ES_OK && reads(state, "{x,normal}"));
}

SIMULATED_STORY(a_state_that_looks_like_an_error_is_a_state, "")
{
    es_term state = es_none();
    es_pid p = started();
    es_cast(p, early);
    EXPECT(es_sys_get_state(p, &state) == ES_OK && reads(state, "{error,normal}"));
}

SIMULATED_STORY(a_change_of_code_gets_its_arguments_and_may_be_refused, "")
{
    es_pid p = started();
    EXPECT(es_sys_change_code(p, old, extra) == ES_EINVAL && detail_has("not_suspended"));
    EXPECT(es_sys_suspend(p) == ES_OK && es_sys_change_code(p, old, extra) == ES_OK);
    EXPECT(es_sys_change_code(p, x, x) == ES_EINVAL && detail_has(es_strerror(ES_EPROTO)));
}

static bool answers(es_pid p, es_term request, const char *expected)
{
    es_term answer;
    es_send(p, ES_TUPLE(es_am_system, ES_TUPLE(es_self(), a_server), request));
    es_receive
        es_case(ES_TUPLE(a_server, &answer))
            return reads(answer, expected);
    return false;
}

SIMULATED_STORY(a_request_of_sys_waits_five_seconds_and_may_be_unknown, "")
{
    es_term out = es_none();
    es_pid deaf = es_spawn(waits);
    EXPECT(took_ms(EXPECT(es_sys_get_state(deaf, &out) == ES_ETIMEOUT)) == 5000);
    EXPECT(es_sys_suspend(dead_pid()) == ES_ECLOSED && es_sys_get_log(a_server, &out) == ES_ECLOSED);
    EXPECT(answers(started(), es_lend(x), "{error,{unknown_system_msg,x}}"));
}

static bool has_log(es_pid p, const char *expected)
{
    es_term events = es_none();
    return es_sys_get_log(p, &events) == ES_OK && reads(events, expected);
}

LOGGED_STORY(a_log_keeps_its_newest_events_in_order_when_its_size_changes)
{
    es_pid p = started();
    EXPECT(es_sys_log(p, 3) == ES_OK);
    for (int i = 1; i <= 5; i++)
        es_send(p, i);
    EXPECT(es_sys_log(p, 1000001) == ES_EINVAL && es_sys_log(p, 2) == ES_OK && has_log(p, "[{in,4},{in,5}]"));
    es_send(p, 6);
    EXPECT(es_sys_log(p, 1000000) == ES_OK);
    es_send(p, 7);
    EXPECT(es_sys_trace(p, false) == ES_OK && es_sys_statistics(p, false) == ES_OK &&
           has_log(p, "[{in,5},{in,6},{in,7}]"));
    EXPECT(answers(p, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(es_am_log, true))), "ok") &&
           es_sys_no_debug(p) == ES_OK && has_log(p, "[]"));
}

SIMULATED_STORY(a_log_without_a_size_has_ten_events_or_keeps_its_size, "")
{
    for (int size = 0; size <= 2; size += 2) {
        es_term events = es_none();
        es_pid p = started();
        EXPECT(es_sys_log(p, size) == ES_OK &&
               answers(p, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(es_am_log, true))), "ok"));
        for (int i = 0; i < 12; i++)
            es_send(p, es_am_ok);
        EXPECT(es_sys_get_log(p, &events) == ES_OK && es_list_length(events) == (size ? size : 10));
    }
}

LOGGED_STORY(a_trace_names_the_kind_of_each_message_and_the_caller)
{
    char self[32], line[100];
    es_pid p = started();
    es_print(self, sizeof self, es_lend(es_self()));
    EXPECT(es_sys_trace(p, true) == ES_OK && es_sys_log(p, 0) == ES_OK);
    es_cast(p, es_am_ok);
    es_send(p, es_am_ok);
    es_drop(es_call(p, es_am_reply, 100));
    snprintf(line, sizeof line, "*DBG* puppet_server got call reply from %s", self);
    EXPECT(is_logged("*DBG* puppet_server got cast ok") && is_logged("*DBG* puppet_server got ok") &&
           is_logged(line));
    snprintf(line, sizeof line, "*DBG* puppet_server sent y to %s", self);
    EXPECT(is_logged(line) && times_logged("*DBG*") == 4);
}

static es_term date_now(void)
{
    time_t now = (time_t)(esi_clock_wall_ns() / 1000000000);
    struct tm t;
    localtime_r(&now, &t);
    return es_keep(ES_TUPLE(ES_TUPLE(t.tm_year + 1900, t.tm_mon + 1, t.tm_mday),
                            ES_TUPLE(t.tm_hour, t.tm_min, t.tm_sec)));
}

SIMULATED_STORY(statistics_count_from_the_time_at_which_they_were_first_switched_on, "")
{
    es_term counts = es_none();
    int64_t reductions = -1;
    es_pid p = started();
    for (int i = 0; i < 20; i++)
        es_drop(es_call(p, es_am_reply, 100));
    int64_t before = info_at_rest(p).reductions;
    es_term begun = date_now();
    EXPECT(es_sys_statistics(p, true) == ES_OK);
    es_cast(p, es_am_ok);
    es_sleep(3723000);
    EXPECT(es_sys_statistics(p, true) == ES_OK && es_sys_get_statistics(p, &counts) == ES_OK);
    EXPECT(
        es_match(counts, ES_LIST(ES_TUPLE(ES_ANY, begun), ES_TUPLE(ES_ANY, date_now()),
                                 ES_TUPLE(ES_ANY, &reductions), ES_TUPLE(ES_ANY, 1), ES_TUPLE(ES_ANY, 0))));
    EXPECT(reductions >= 0 && reductions <= info_at_rest(p).reductions - before);
}

LOGGED_STORY(messages_of_ever_new_kinds_do_not_fill_the_log)
{
    es_pid p = started();
    for (char c = 'a'; c < 'u'; c++) {
        es_atom tag = x;
        EXPECT(es_atom_make(&c, 1, &tag) == ES_OK);
        es_send(p, ES_TUPLE(tag, 1));
    }
    EXPECT(times_logged("has no clause") == 8);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
