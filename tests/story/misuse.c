/* misuse.c - what the calls for processes do with a wrong argument, in a thread that is no process, and
 * without a node. */
#include <engset.h>
#include "ending.h"
#include "os_process.h"
#include "quiet.h"

typedef struct {
    int32_t number;
} parcel;
ES_STRUCT(parcel, number);

ES_ATOMS(r, a_name, ping, pong);

/* ---- wrong arguments ---- */

static es_err (*volatile give_it)(es_pid, void *) = es_give;

static void receives_within(int64_t timeout_ms)
{
    (void)got_within(never_sent, timeout_ms);
}

static void monitors_with(int alias)
{
    es_monitor_opt(es_self(), (&(es_monitor_options){.alias = (es_alias_mode)alias}));
}

static void tries_a_call(int64_t timeout_ms)
{
    es_term answer;
    EXPECT(es_try_call(a_name, ping, timeout_ms, &answer) != ES_OK);
}

/* X(name, the function in the reason, call) */
#define MISTAKES(X)                                                                          \
    X(link_to_none, link, es_link(ES_NO_PID))                                                \
    X(unlink_from_none, unlink, es_unlink(ES_NO_PID))                                        \
    X(monitor_of_none, monitor, es_monitor(ES_NO_PID))                                       \
    X(monitor_for_a_reply, monitor, monitors_with(ES_ALIAS_REPLY))                           \
    X(monitor_with_priority_alone, monitor, monitors_with(ES_ALIAS_PRIORITY))                \
    X(alias_without_mode, alias, es_alias(ES_ALIAS_NONE))                                    \
    X(alias_until_demonitor, alias, es_alias(ES_ALIAS_DEMONITOR))                            \
    X(alias_until_reply_or_demonitor, alias, es_alias(ES_ALIAS_REPLY_DEMONITOR))             \
    X(alias_with_priority_alone, alias, es_alias(ES_ALIAS_PRIORITY))                         \
    X(exit_with_a_pattern, exit, es_exit(ES_TUPLE(r, ES_ANY)))                               \
    X(exit_signal_to_none, send_exit, es_send_exit(ES_NO_PID, r))                            \
    X(exit_signal_with_a_pattern, send_exit, es_send_exit(es_self(), ES_ANY))                \
    X(negative_sleep, sleep, es_sleep(-2))                                                   \
    X(priority_above_max, set_priority, es_set_priority((es_priority)(ES_PRIORITY_MAX + 1))) \
    X(send_to_a_number, send, es_send(es_lend(ES_T(7)), ping))                               \
    X(send_to_a_triple, send, es_send(es_lend(ES_TUPLE(a_name, a_name, a_name)), ping))      \
    X(pattern_to_an_alias, send, es_send(es_alias(ES_ALIAS_REPLY), ES_ANY))                  \
    X(pattern_with_priority, send, es_send_priority(es_alias(ES_ALIAS_REPLY), ES_ANY))       \
    X(wait_for_an_alias, send_wait, es_send_wait(es_alias(ES_ALIAS_REPLY), ping, 0))         \
    X(wait_with_a_pattern, send_wait, es_send_wait(es_self(), ES_ANY, 0))                    \
    X(negative_wait, send_wait, es_send_wait(es_self(), ping, -2))                           \
    X(negative_call, call, es_drop(es_call(a_name, ping, -2)))                               \
    X(negative_try, call, tries_a_call(-2))                                                  \
    X(reply_to_a_number, reply_to, es_reply_to(es_lend(ES_T(7)), pong))                      \
    X(timer_with_a_pattern, start_timer, es_send_after(1, es_self(), ES_ANY))                \
    X(timer_to_an_alias, start_timer, es_start_timer(1, es_alias(ES_ALIAS_REPLY), ping))     \
    X(suspend_none, suspend, es_suspend(ES_NO_PID))                                          \
    X(resume_oneself, resume, es_resume(es_self()))                                          \
    X(own_without_destructor, own, EXPECT(es_own(NULL, NULL) != ES_OK))                      \
    X(own_a_negative_descriptor, own_fd, EXPECT(es_own_fd(-1) != ES_OK))                     \
    X(give_plain_memory, give, give_it(es_self(), es_alloc(8)))                              \
    X(react_without_handler, react, es_react(NULL, NULL))                                    \
    X(become_with_a_pattern, become, es_become(exits, ES_TUPLE(r, ES_ANY)))                  \
    X(pattern_to_bytes, term_to_binary, es_term_to_binary(ES_TUPLE(r, ES_ANY), 0))           \
    X(spawn_with_a_pattern, spawn, es_spawn(exits, ES_TUPLE(r, ES_ANY)))                     \
    X(spawn_as_undefined, spawn, es_spawn_opt(ES_WITH(.name = "undefined"), returns))

#define DEFINE_MISTAKE(name, function, call) \
    static void name(void)                   \
    {                                        \
        call;                                \
    }
MISTAKES(DEFINE_MISTAKE)

DEFINE_MISTAKE(negative_receive, receive, receives_within(-2))

static void makes_each_mistake(void)
{
    EXPECT_END("{badarg,'receive'}", negative_receive);
#define EXPECT_BADARG(name, function, call) EXPECT_END("{badarg," #function "}", name);
    MISTAKES(EXPECT_BADARG)
}

CASE(a_wrong_argument_ends_the_caller_with_the_name_of_the_function, 1, "")
{
    play_simulated(makes_each_mistake, 1);
}

static const struct {
    es_spawn_options last, beyond;
} option_limits[] = {
    {{.priority = ES_PRIORITY_MAX}, {.priority = (es_priority)(ES_PRIORITY_MAX + 1)}},
    {{.stack_size_bytes = 64 << 20}, {.stack_size_bytes = (64 << 20) + 1}},
    {{.message_limit = 1}, {.message_limit = -1}},
    {{.message_limit = INT32_MAX}, {.message_limit = INT64_C(1) << 31}},
    {{.message_limit_policy = ES_LIMIT_DROP_OLDEST},
     {.message_limit_policy = (es_limit_policy)(ES_LIMIT_DROP_OLDEST + 1)}},
};

static void spawns_with(const es_spawn_options *options)
{
    es_pid pid = es_spawn_opt(options, waits);
    EXPECT(es_is_alive(pid));
    es_send_exit(pid, r);
}

SHORT_STORY(each_option_of_a_spawn_is_valid_up_to_its_limit)
{
    for (size_t i = 0; i < sizeof option_limits / sizeof *option_limits; i++) {
        EXPECT_END("normal", spawns_with, &option_limits[i].last);
        EXPECT_END("{badarg,spawn}", spawns_with, &option_limits[i].beyond);
    }
}

static void count_up(void *counter)
{
    ++*(int *)counter;
}

SHORT_STORY(a_big_stack_has_at_most_64_mib)
{
    int calls = 0;
    EXPECT(es_on_big_stack(64 << 20, count_up, &calls) == ES_OK && calls == 1);
    EXPECT(es_on_big_stack((64 << 20) + 1, count_up, &calls) == ES_EINVAL);
    EXPECT_IN(es_last_detail(), "on_big_stack: 67108865 bytes: more than a stack may have");
    EXPECT(es_uninterrupted((64 << 20) + 1, count_up, &calls) == ES_EINVAL && calls == 1);
    EXPECT_IN(es_last_detail(), "uninterrupted: ");
}

static void drops_a_message(void)
{
    es_term message;
    es_send(es_self(), ES_TUPLE(r, 1));
    es_receive {
        es_case(&message)
            es_drop(message);
    }
}

SHORT_STORY(a_process_frees_neither_a_message_nor_the_builder_of_another)
{
    es_ref ref;
    es_spawn_monitor(&ref, drops_a_message);
    EXPECT(got_down(ref, ES_ANY, ES_TUPLE(es_am_not_owner, ES_ANY)));
    EXPECT_END("{badarg,builder_free}", es_builder_free, es_builder_new());
}

static void is_never_run(void *unused)
{
    (void)unused;
    EXPECT(!"it ran");
}

REAL_STORY(a_process_neither_runs_a_node_nor_blocks_for_a_process, 1, "")
{
    EXPECT(es_run(is_never_run, NULL, NULL) == 70);
    EXPECT(es_run_simulated(1, is_never_run, NULL, NULL, NULL) == 70);
    EXPECT(es_wait_process(es_self(), 0, NULL) == ES_EINVAL && es_last_error() == ES_EINVAL);
    EXPECT_IN(es_last_detail(), "use es_monitor()");
    EXPECT(es_loop_step(0) == ES_EINVAL && es_loop_fd() == ES_EINVAL);
}

/* ---- without a node ---- */

static const es_pid some_pid = {.id = 5};

static void assert_failed(int64_t result, es_err error, const char *detail)
{
    assert_int_equal(result, error);
    assert_int_equal(es_last_error(), error);
    if (!strstr(es_last_detail(), detail))
        fail_msg("\"%s\" is missing in \"%s\"", detail, es_last_detail());
    es_fail(ES_EPROTO, "an earlier error");
}

CASE(without_a_node_a_call_of_any_thread_is_refused_by_its_name, 1, "")
{
    const es_ref alias = {.id = 1, .pid = 5};
    es_term answer = es_none();
    assert_failed(es_send(a_name, ping), ES_ECLOSED, "send: ");
    assert_failed(es_send(alias, ping), ES_ECLOSED, "send: ");
    assert_failed(es_send_priority(alias, ping), ES_ECLOSED, "send: ");
    assert_failed(es_send_exit(some_pid, r), ES_ECLOSED, "send_exit: ");
    assert_failed(es_register(a_name, some_pid), ES_ECLOSED, "register: ");
    assert_failed(es_set_group_leader(some_pid, some_pid), ES_ECLOSED, "set_group_leader: ");
    assert_failed(es_reply_to(es_lend(ES_TUPLE(some_pid, r)), pong), ES_ECLOSED, "reply_to: ");
    assert_failed(es_loop_fd(), ES_ECLOSED, "loop_fd: ");
    assert_failed(es_loop_step(0), ES_ECLOSED, "loop_step: ");
    assert_failed(es_try_call(a_name, ping, 0, &answer), ES_ECLOSED, "call: ");
    assert_true(es_is(answer, es_am_noproc));
}

CASE(without_a_node_there_is_no_process_or_name, 1, "")
{
    es_info info = {.reductions = 7};
    assert_false(es_process_info(some_pid, &info));
    assert_int_equal(info.reductions, 7);
    assert_false(es_is_alive(some_pid));
    assert_int_equal(es_processes(NULL, 0), 0);
    assert_int_equal(es_registered(NULL, 0), 0);
    assert_int_equal(es_unregister(a_name), ES_ENAME);
    assert_false(es_ref_equal(es_make_ref(), es_make_ref()));
}

/* ---- in a thread that is no process ---- */

static int start_node(void **state)
{
    (void)state;
    return es_node_start(&(es_options){.schedulers = 1});
}

static int stop_node(void **state)
{
    (void)state;
    return es_node_stop(STORY_PATIENCE_MS);
}

#define ON_A_NODE(name) CASE(name, 1, "")

FIXTURE(start_node, stop_node)

ON_A_NODE(a_call_for_processes_does_nothing_in_another_thread)
{
    es_pid p = es_spawn(waits);
    int calls = 0;
    assert_true(es_pid_is_none(es_self()) && es_pid_is_none(es_group_leader()));
    assert_int_equal(es_link(p), ES_ENOPROC);
    assert_int_equal(es_unlink(p), ES_ENOPROC);
    assert_int_equal(es_suspend(p), ES_ENOPROC);
    assert_int_equal(es_resume(p), ES_ENOPROC);
    assert_int_equal(es_cancel_timer_async(es_make_ref(), true), ES_ENOPROC);
    assert_int_equal(es_on_big_stack(1 << 16, count_up, &calls), ES_ENOPROC);
    assert_int_equal(es_uninterrupted(1 << 16, count_up, &calls), ES_ENOPROC);
    assert_int_equal(calls, 0);
    assert_int_equal(es_monitor(p).id, 0);
    assert_int_equal(es_monitor(ES_AT(a_name, r)).id, 0);
    assert_int_equal(es_alias(ES_ALIAS_REPLY).id, 0);
    assert_int_equal(es_send_after(0, p, never_sent).id, 0);
    assert_true(es_is_none(es_call(p, ping, 0)));
    assert_false(es_unalias(es_make_ref()) || es_trap_exit(true) || es_trap_exit(true));
    assert_int_equal(es_set_priority(ES_PRIORITY_HIGH), ES_PRIORITY_NORMAL);
    es_label("no process");
    es_pin();
    es_unpin();
    es_hibernate();
    es_yield();
    assert_true(es_is_alive(p));
}

ON_A_NODE(a_wrong_argument_in_another_thread_is_an_error)
{
    es_pid p = es_spawn(waits), far = {.id = p.id, .node = 1};
    es_ref ref = {.id = 1, .pid = p.id};
    es_term answer = es_none();
    assert_failed(es_send(p, ES_ANY), ES_EINVAL, "a pattern cannot be sent");
    assert_failed(es_send(ref, ES_ANY), ES_EINVAL, "send: ");
    assert_failed(es_send(es_lend(ES_T(7)), ping), ES_EINVAL, "neither a pid");
    assert_failed(es_send(a_name, ping), ES_ENAME, "'a_name'");
    assert_failed(es_send_exit(ES_NO_PID, r), ES_EINVAL, "the pid is none");
    assert_failed(es_try_call(p, ping, -2, &answer), ES_EINVAL, "negative");
    assert_failed(es_try_call(p, ES_ANY, ES_INFINITY, &answer), ES_EINVAL, "call: ");
    assert_failed(es_wait_process(far, 0, NULL), ES_EINVAL, "another node");
    assert_failed(es_node_stop(-2), ES_EINVAL, "negative");
    assert_failed(es_loop_fd(), ES_EINVAL, "threads of its own");
    assert_failed(es_loop_step(0), ES_EINVAL, "threads of its own");
    assert_int_equal(es_send_exit(p, ES_ANY), ES_EINVAL);
    assert_int_equal(es_reply_to(es_lend(ES_T(7)), pong), ES_EINVAL);
    assert_true(es_is_none(answer) && !es_is_alive(far));
    assert_failed(es_last_error(), ES_EINVAL, "is_alive: the process belongs to another node");
}

ON_A_NODE(no_second_node_runs_beside_one_that_was_started)
{
    assert_int_equal(es_run(is_never_run, NULL, NULL), 70);
    assert_int_equal(es_run_simulated(1, is_never_run, NULL, NULL, NULL), 70);
    assert_true(es_is_alive(es_spawn(waits)));
}

ON_A_NODE(another_thread_spawns_without_link_and_monitor)
{
    es_ref ref;
    const es_spawn_options refused[] = {{.link = true}, {.monitor = &ref}, {.message_limit = -1}};
    for (int i = 0; i < 3; i++) {
        assert_true(es_pid_is_none(es_spawn_opt(&refused[i], waits)));
        assert_failed(es_last_error(), ES_EINVAL, "spawn: ");
    }
    es_info info;
    es_pid p = es_spawn_opt(ES_WITH(.name = "a_name"), waits);
    assert_true(es_process_info(p, &info) && es_pid_equal(es_whereis(a_name), p));
    assert_true(es_pid_is_none(info.parent) && es_pid_equal(info.group_leader, p));
}

/* Traps exits. Answers `go` with a new alias and a timer, and any other call with its oldest other message. */
static void keeps_messages(void)
{
    es_term from;
    es_trap_exit(true);
    for (;;)
        es_receive {
            es_case_call(from, go) {
                es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | ES_ALIAS_PRIORITY);
                es_reply_to(from, ES_TUPLE(alias, es_send_after(3600000, es_self(), r)));
            }
            es_case_call(from, ES_ANY)
                es_reply_to(from, take_next());
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, es_am_shutdown))
                return;
        }
}

#define assert_next_of(pid, pattern) \
    assert_int_equal(es_try_ask((pid), ping, STORY_PATIENCE_MS, pattern), ES_OK)

ON_A_NODE(another_thread_sends_in_all_ways)
{
    es_pid p = es_spawn_opt(ES_WITH(.name = "a_name"), keeps_messages);
    es_ref alias = {0};
    assert_int_equal(es_try_ask(p, go, STORY_PATIENCE_MS, ES_TUPLE(&alias, ES_ANY)), ES_OK);
    assert_int_equal(es_send(a_name, 1), ES_OK);
    assert_int_equal(es_send(ES_AT(a_name, es_am_nonode_nohost), 2), ES_OK);
    assert_int_equal(es_send(alias, 3), ES_OK);
    assert_int_equal(es_send_priority(alias, 0), ES_OK);
    assert_int_equal(es_send_exit(p, r), ES_OK);
    assert_int_equal(es_reply_to(es_lend(ES_TUPLE(p, r)), pong), ES_OK);
    for (int i = 0; i < 4; i++)
        assert_next_of(p, i);
    assert_next_of(p, ES_TUPLE(es_am_EXIT, ES_ANY, r));
    assert_next_of(p, ES_TUPLE(r, pong));
}

ON_A_NODE(another_thread_uses_names_leaders_and_timers)
{
    es_pid p = es_spawn(keeps_messages), q = es_spawn(waits);
    es_ref timer = {0};
    es_info info;
    assert_int_equal(es_set_group_leader(p, q), ES_OK);
    assert_int_equal(es_register(a_name, p), ES_OK);
    assert_int_equal(es_try_ask(a_name, go, STORY_PATIENCE_MS, ES_TUPLE(ES_ANY, &timer)), ES_OK);
    assert_true(es_process_info(p, &info) && es_pid_equal(info.group_leader, q));
    assert_int_equal(es_unregister(a_name), ES_OK);
    assert_in_range(es_read_timer(timer), 1, 3600000);
    assert_in_range(es_cancel_timer(timer), 1, 3600000);
    assert_int_equal(es_read_timer(timer), ES_ENOTFOUND);
    assert_true(es_processes(NULL, 0) >= 2);
}

ON_A_NODE(a_deadline_that_has_passed_ends_the_wait_for_a_process)
{
    es_pid p = es_spawn(waits);
    es_term reason = es_lend(r);
    assert_failed(es_wait_process(p, 0, &reason), ES_ETIMEOUT, "has not ended");
    assert_failed(es_wait_process(p, -2, &reason), ES_ETIMEOUT, "has not ended");
    assert_true(es_is(reason, r));
}

/* X(name, what it says, call) */
#define FATAL_CALLS(X)                                                           \
    X(exits_outside, "es_exit()", es_exit(r))                                    \
    X(allocates_outside, "es_alloc()", es_free(es_alloc(1)))                     \
    X(makes_outside, "es_new()", es_free(es_new(parcel)))                        \
    X(receives_outside, "es_receive", receives_within(0))                        \
    X(reacts_outside, "es_react()", es_react(NULL, NULL))                        \
    X(becomes_outside, "es_become()", es_become(returns))                        \
    X(asks_outside, "es_try_ask() works there", es_ask(some_pid, ping, 0, pong)) \
    X(keeps_a_pattern_outside, "es_keep()", es_keep(ES_ANY))                     \
    X(ends_nothing_outside, "es_build_end()", es_build_end(es_builder_new()))    \
    X(encodes_a_pattern_outside, "es_term_to_binary()", es_term_to_binary(ES_ANY, 0))
FATAL_CALLS(DEFINE_MISTAKE)

static void assert_fatal(void (*call)(void), const char *what)
{
    char said[4096];
    int status = run_os_process(call, said, sizeof said);
    if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGABRT || !strstr(said, what))
        fail_msg("%s: status %x, said %s", what, (unsigned)status, said);
}

FIXTURE(NULL, NULL)

CASE(a_call_that_cannot_fail_ends_the_program_in_another_thread_and_says_its_name, 1, "")
{
#define ASSERT_FATAL(name, what, call) assert_fatal(name, what);
    FATAL_CALLS(ASSERT_FATAL)
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
