/* stop_request.c - a server with terminate takes `shutdown` as a request, and a task ends with an owner that
 * returns. */
#include <engset.h>
#include "expect.h"
#include "outcome.h"

ES_ATOMS(till_name, till_child, boom, hang);

enum { NOT_SAVED = -1 };

static _Atomic(int) saved;
static es_pid helper;

/* ---- servers that do not trap exits ---- */

static es_answer till_init(int *total, es_term args)
{
    (void)total, (void)args;
    saved = NOT_SAVED;
    helper = es_spawn_link(waits);
    return es_ok();
}

static es_answer till_cast(int *total, es_term request)
{
    es_sleep(es_is(request, hang) ? ES_INFINITY : 1);
    ++*total;
    return es_ok();
}

static void till_terminate(int *total, es_term reason)
{
    EXPECT_EQUAL(reason, es_am_shutdown);
    es_sleep(1);
    saved = *total;
}
ES_SERVER(till, int, .init = till_init, .cast = till_cast, .terminate = till_terminate);
ES_SERVER(till_without_terminate, int, .init = till_init, .cast = till_cast);
ES_SUPERVISOR(shop,
              ES_CHILDREN({.id = "till_child", ES_START(till, .name = "till_name"), .shutdown_ms = 8000}));

static es_step machine_counts(int *total, const es_event *event)
{
    (void)event;
    ++*total;
    return es_keep_state();
}

static void machine_terminate(int *total, es_term reason, es_term state)
{
    (void)state;
    till_terminate(total, reason);
}
ES_STATEM(machine, int, .states = ES_STATES(machine_counts), .terminate = machine_terminate);

static void cast_three(es_pid pid)
{
    saved = NOT_SAVED;
    for (int i = 0; i < 3; i++)
        es_cast(pid, go);
}

static int64_t shutdown_ms(es_pid pid, es_atom reason)
{
    const es_ref monitor = es_monitor(pid);
    es_send_exit(pid, es_am_shutdown);
    return took_ms(EXPECT(got_down(monitor, pid, reason)));
}

STORY(a_server_handles_its_earlier_messages_and_terminates_when_its_parent_sends_shutdown, "GSV-40")
{
    es_trap_exit(true);
    const es_behaviour *const behaviours[] = {&till, &machine};
    for (int i = 0; i < 4; i++) {
        const es_pid pid = es_start_opt(ES_WITH(.link = i % 2), behaviours[i / 2], 0);
        cast_three(pid);
        shutdown_ms(pid, es_am_shutdown);
        EXPECT_INT(saved, 3);
    }
}

SIMULATED_STORY(a_supervisor_waits_for_terminate_and_kills_a_server_that_hangs, "GSV-40")
{
    be_quiet();
    const es_pid supervisor = es_start_link(&shop, 0);
    cast_three(es_whereis(till_name));
    EXPECT_INT(es_terminate_child(supervisor, till_child), ES_OK);
    EXPECT_INT(saved, 3);

    EXPECT_INT(es_restart_child(supervisor, till_child), ES_OK);
    es_cast(till_name, hang);
    EXPECT_INT(took_ms(EXPECT_INT(es_terminate_child(supervisor, till_child), ES_OK)) / 100, 80);
    EXPECT_INT(saved, NOT_SAVED);
}

SIMULATED_STORY(a_suspended_server_terminates_too, "")
{
    es_trap_exit(true);
    const es_pid pid = es_start_link(&till, 0);
    EXPECT_INT(es_sys_suspend(pid), ES_OK);
    shutdown_ms(pid, es_am_shutdown);
    EXPECT_INT(saved, 0);
}

static void sends_shutdown(es_term target)
{
    es_pid pid;
    if (EXPECT(es_get_pid(target, &pid)))
        es_send_exit(pid, es_am_shutdown);
}

SIMULATED_STORY(other_signals_end_a_server_immediately, "")
{
    enum { LINK_CRASHES, LINK_SHUTS_DOWN, STRANGER_SENDS, PARENT_KILLS, PARENT_SENDS_ERROR, WAYS };
    for (int way = 0; way < WAYS; way++) {
        const es_pid pid = es_start(&till, 0);
        es_cast(pid, hang);
        if (way == STRANGER_SENDS)
            es_spawn(sends_shutdown, pid);
        else if (way == LINK_CRASHES || way == LINK_SHUTS_DOWN)
            es_send_exit(helper, way == LINK_CRASHES ? boom : es_am_shutdown);
        else
            es_send_exit(pid, way == PARENT_KILLS ? es_am_kill : boom);
        let_all_come_to_rest();
        EXPECT(!es_is_alive(pid));
        EXPECT_INT(saved, NOT_SAVED);
    }
    const es_pid pid = es_start(&till_without_terminate, 0);
    es_cast(pid, hang);
    EXPECT_INT(shutdown_ms(pid, es_am_shutdown), 0);
}

static int saved_at_release;

static void release(void *unused)
{
    (void)unused;
    saved_at_release = saved;
}

static void owns_a_till(es_term request)
{
    es_must(es_own(NULL, release));
    const es_pid pid = es_start_opt(ES_WITH(.link = true, .name = "till_name"), &till, 0);
    es_cast(pid, request);
    es_exit(es_am_shutdown);
}

SIMULATED_STORY(a_parent_that_exits_with_shutdown_waits_for_terminate_and_a_hanging_server_is_killed, "")
{
    be_quiet();
    wait_for_end(es_spawn(owns_a_till, go));
    EXPECT_INT(saved_at_release, 1);
    let_all_come_to_rest();

    wait_for_end(es_spawn(owns_a_till, hang));
    const es_pid pid = es_whereis(till_name);
    const es_ref monitor = es_monitor(pid);
    EXPECT_INT(took_ms(EXPECT(got_down(monitor, pid, es_am_killed))) / 100, 40);
}

static void leaves_supervised(void)
{
    es_start_link(&shop, 0);
    cast_three(es_whereis(till_name));
}

static void leaves_linked(void)
{
    cast_three(es_start_link(&till, 0));
}

static void leaves_alone(void)
{
    cast_three(es_start(&till, 0));
}

static void leaves_machine(void)
{
    cast_three(es_start(&machine, 0));
}

CASE(a_server_terminates_when_the_node_stops, 1, "GSV-40")
{
    void (*const programs[])(void) = {leaves_supervised, leaves_linked, leaves_alone, leaves_machine};
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++) {
        for (unsigned long seed = 1; seed <= (ESI_TSAN ? 1 : 10); seed++) {
            story_trace(programs[i], seed);
            assert_int_equal(saved, 3);
        }
    }
}

/* ---- tasks ---- */

static _Atomic(int) running_count;
static int running_at_release;
static es_pid linked_task, unlinked_task, plain_child;

static void task_stops(void *unused)
{
    (void)unused;
    running_count--;
}

static es_term task_waits(es_term is_counted)
{
    if (es_is(is_counted, es_am_true)) {
        es_must(es_own(NULL, task_stops));
        running_count++;
    }
    waits();
    return es_none();
}

static void counts_tasks(void *unused)
{
    (void)unused;
    running_at_release = running_count;
}

static void returns_early(void)
{
    es_must(es_own(NULL, counts_tasks));
    linked_task = es_task_async(task_waits, es_am_true).pid;
    unlinked_task = es_task_async_nolink(task_waits, es_am_false).pid;
    plain_child = es_spawn_link(waits);
    EXPECT(got(go));
}

SIMULATED_STORY(a_linked_task_stops_before_the_destructors_of_an_owner_that_returns, "")
{
    running_count = 0;
    running_at_release = -1;
    const es_pid owner = es_spawn(returns_early);
    let_all_come_to_rest();
    const es_ref monitor = es_monitor(linked_task);
    es_send(owner, go);
    EXPECT(got_down(monitor, linked_task, es_am_shutdown));
    EXPECT_INT(running_at_release, 0);
    EXPECT(es_is_alive(unlinked_task));
    EXPECT(es_is_alive(plain_child));
}

static es_term task_leaves_worker(es_term args)
{
    plain_child = es_spawn_link(waits);
    return args;
}

static void awaits_and_returns(void)
{
    es_drop(es_task_await(es_task_async(task_leaves_worker, 0), ES_INFINITY));
}

SIMULATED_STORY(a_task_whose_result_was_taken_exits_normally, "")
{
    for (int i = 0; i < 20; i++) {
        wait_for_end(es_spawn(awaits_and_returns));
        let_all_come_to_rest();
        EXPECT(es_is_alive(plain_child));
    }
}
