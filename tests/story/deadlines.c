/* deadlines.c - each call with a time limit returns in exactly that millisecond, and each time-out comes
 * in its own. The tests run in simulated worlds, where no machine is late. */
#include <engset.h>
#include "story.h"
#include "quiet.h"

ES_ATOMS(none, slow, late, a_name, state_time, event_time, named_time, idle_time, stubborn);

enum { TIME_MS = 50, LONGER_MS = 3000 };

/* It takes `time_ms` until the condition `...` is true. (A failure shows the condition as it is written
 * here.) */
#define TAKES(time_ms, ...)                                            \
    do {                                                               \
        int64_t begun_ns = es_now_ns();                                \
        story_expect((__VA_ARGS__), #__VA_ARGS__, __FILE__, __LINE__); \
        EXPECT(es_now_ns() - begun_ns == (time_ms)*INT64_C(1000000));  \
    } while (0)

typedef struct {
    es_pid watcher;
} sleeper;

/* {slow, Ms}: the process sleeps for that time. A pid: that process is told of time-outs. */
static void sleeps_if_told(es_term what)
{
    int64_t time_ms;
    if (es_match(what, ES_TUPLE(slow, &time_ms)))
        es_sleep(time_ms);
}

static es_answer sleeper_init(sleeper *self, es_term args)
{
    sleeps_if_told(args);
    return es_get_pid(args, &self->watcher) ? es_with_timeout(es_ok(), TIME_MS) : es_ok();
}

static es_answer sleeper_timeout(sleeper *self)
{
    es_send(self->watcher, idle_time);
    return es_ok();
}

static void sleeper_terminate(sleeper *self, es_term reason)
{
    (void)self;
    sleeps_if_told(reason);
}
ES_SERVER(sleeper_server, sleeper, .init = sleeper_init, .timeout = sleeper_timeout,
          .terminate = sleeper_terminate);

SIMULATED_STORY(starting_and_stopping_a_server_wait_as_long_as_was_said, "")
{
    es_pid pid = ES_NO_PID;
    es_term answer = es_none();
    const es_spawn_options *options = ES_WITH(.start_timeout_ms = TIME_MS);
    TAKES(TIME_MS,
          es_try_start(options, &sleeper_server, ES_TUPLE(slow, LONGER_MS), &pid, NULL) == ES_ETIMEOUT);
    TAKES(TIME_MS,
          es_start_function(options, sleeps_if_told, ES_TUPLE(slow, LONGER_MS), &answer) == ES_ETIMEOUT);
    es_pid server = es_start(&sleeper_server, none);
    TAKES(TIME_MS, es_stop_process(server, ES_TUPLE(slow, LONGER_MS), TIME_MS) == ES_ETIMEOUT);
    TAKES(LONGER_MS - TIME_MS, es_stop_process(server, none, ES_INFINITY) == ES_ECLOSED);
}

/* ------------------------------------------------------------ event managers */

static es_answer handler_call(sleeper *self, es_term request, es_from from)
{
    (void)self, (void)from;
    sleeps_if_told(request);
    return es_reply(es_am_ok);
}
ES_EVENT_HANDLER(slow_handler, sleeper, .call = handler_call);

SIMULATED_STORY(a_call_to_an_event_handler_waits_as_long_as_was_said, "")
{
    es_term answer = es_none();
    es_pid manager = es_event_start(NULL);
    EXPECT(es_event_add(manager, ES_HANDLER(slow_handler), none, NULL) == ES_OK);
    TAKES(TIME_MS, es_event_call(manager, ES_HANDLER(slow_handler), ES_TUPLE(slow, LONGER_MS), TIME_MS,
                                 &answer) == ES_ETIMEOUT);
}

/* ------------------------------------------------------------ tasks */

static es_term task_work(es_term what)
{
    es_trap_exit(true);
    sleeps_if_told(what);
    return es_none();
}

static void awaits(es_term time_ms)
{
    int64_t ms = 0;
    (void)es_match(time_ms, &ms);
    es_drop(es_task_await(es_task_async(task_work, ES_TUPLE(slow, LONGER_MS)), ms));
}

SIMULATED_STORY(awaiting_a_task_waits_as_long_as_was_said, "")
{
    es_ref ref;
    es_term out = es_none();
    es_task task = es_task_async(task_work, ES_TUPLE(slow, LONGER_MS));
    TAKES(TIME_MS, es_task_yield(task, TIME_MS, &out) == ES_ETIMEOUT);
    TAKES(TIME_MS, es_task_shutdown(task, TIME_MS, &out) == ES_ECLOSED && es_is(out, es_am_killed));
    es_spawn_monitor(&ref, awaits, TIME_MS);
    TAKES(TIME_MS, got_down(ref, ES_ANY, es_am_timeout));
    TAKES(TIME_MS, es_match(es_task_each(ES_LIST(ES_TUPLE(slow, LONGER_MS)), task_work,
                                         ES_TASKS(.timeout_ms = TIME_MS, .kills_late = true)),
                            ES_LIST(ES_TUPLE(es_am_exit, es_am_timeout))));
}

/* ------------------------------------------------------------ time-outs that a callback asks for */

static es_step told_when(sleeper *self, const es_event *event, es_term state)
{
    (void)state;
    if (event->type == ES_EVENT_CAST) {
        EXPECT(es_get_pid(event->content, &self->watcher));
        es_state_timeout(TIME_MS, state_time);
        es_named_timeout(a_name, 2 * TIME_MS, named_time);
    } else {
        es_send(self->watcher, event->content);
        if (event->type == ES_EVENT_NAMED_TIMEOUT)
            es_event_timeout(TIME_MS, event_time);
    }
    return es_keep_state();
}
ES_STATEM(timed_machine, sleeper, .handle_event = told_when);

SIMULATED_STORY(time_outs_come_when_they_are_due, "")
{
    es_start(&sleeper_server, es_self());
    TAKES(TIME_MS, got(idle_time));
    es_cast(es_start(&timed_machine, none), es_self());
    TAKES(TIME_MS, got(state_time));
    TAKES(TIME_MS, got(named_time));
    TAKES(TIME_MS, got(event_time));
}

SIMULATED_STORY(timers_and_waits_are_over_when_they_are_due, "")
{
    es_term answer = es_none();
    es_send_after(TIME_MS, es_self(), late);
    TAKES(TIME_MS, got(late));
    es_ref timer = es_start_timer_at(es_now_ns() / 1000000 + TIME_MS, es_self(), late);
    TAKES(TIME_MS, got(ES_TUPLE(es_am_timeout, timer, late)));
    TAKES(TIME_MS, !got_within(never_sent, TIME_MS));
    TAKES(TIME_MS, (es_sleep(TIME_MS), true));
    TAKES(TIME_MS, es_try_call(es_spawn(waits), none, TIME_MS, &answer) == ES_ETIMEOUT);
}

/* ------------------------------------------------------------ applications */

static es_err starts_never(es_term args, es_started *out)
{
    (void)args, (void)out;
    es_sleep(LONGER_MS);
    return ES_ECLOSED;
}
ES_APPLICATION(endless, .start = starts_never);

SIMULATED_STORY(starting_an_application_waits_as_long_as_was_said, "")
{
    TAKES(TIME_MS, es_application_start("endless", ES_START_TEMPORARY, TIME_MS, NULL) == ES_ETIMEOUT);
}

static bool hangs;

static es_answer stubborn_init(sleeper *self, es_term args)
{
    (void)self, (void)args;
    es_trap_exit(true);
    if (hangs)
        es_sleep(ES_INFINITY);
    return es_ok();
}
ES_SERVER(stubborn_server, sleeper, .init = stubborn_init);
ES_SUPERVISOR(stubborn_sup, ES_CHILDREN({.id = "s",
                                         ES_START(stubborn_server, .name = "stubborn"),
                                         .shutdown_ms = TIME_MS}));

static void starts_a_tree(void)
{
    es_start_link(&stubborn_sup, none);
    waits();
}

SIMULATED_STORY(a_supervisor_that_is_told_to_end_waits_no_longer_for_a_child, "")
{
    for (int is_restart = 0; is_restart < 2; is_restart++) {
        es_info child = {0};
        hangs = !is_restart;
        es_pid starter = es_spawn(starts_a_tree);
        es_sleep(1);
        if (is_restart) {
            hangs = true;
            es_send_exit(es_whereis(stubborn), es_am_kill);
            es_sleep(1);
        }
        EXPECT(es_process_info(es_whereis(stubborn), &child));
        es_send_exit(starter, es_am_kill);
        TAKES(TIME_MS, (wait_for_end(child.parent), true));
    }
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
