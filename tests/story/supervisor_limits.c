/* supervisor_limits.c - the limits in a child's specification, and the log of a spawn that fails. */
#include <engset/listener.h>
#include <engset/pool.h>
#include "supervisor.h"
#include "outcome.h"

ES_ATOMS(grow, block, hoard);

enum { MESSAGES = 4, BYTES = 1 << 16 };
#define LIMITS .message_limit = MESSAGES, .memory_limit_bytes = BYTES

static es_answer greedy_run(int *self, es_term what)
{
    (void)self;
    if (es_is(what, grow))
        es_free(es_alloc(BYTES));
    for (int i = 0; es_is(what, hoard) && i < BYTES / 8; i++)
        es_alias(ES_ALIAS_REPLY);
    if (es_is(what, block))
        waits();
    return es_ok();
}
ES_SERVER(greedy, int, .init = greedy_run, .cast = greedy_run);

static es_err starts_greedy(es_term args, es_started *out)
{
    return es_try_start(ES_WITH(.link = true), &greedy, args, &out->pid, &out->info);
}

static bool ends_by_memory(es_pid pid)
{
    es_ref watch = es_monitor(pid);
    es_cast(pid, grow);
    return got_down(watch, pid, es_am_killed);
}

static bool ends_by_messages(es_pid pid)
{
    es_ref watch = es_monitor(pid);
    for (int i = 0; i < MESSAGES + 2; i++)
        es_cast(pid, block);
    return got_down(watch, pid, es_am_message_limit);
}

static void check_limits(es_child_spec spec)
{
    es_pid sup = up_with(&empty_sup), first = ES_NO_PID, second;
    spec.args = "grow";
    EXPECT(es_add_child(sup, &spec, NULL, NULL) == ES_ECLOSED && detail_has("killed"));
    spec.args = "hoard";
    EXPECT(es_add_child(sup, &spec, NULL, NULL) == ES_ECLOSED);
    EXPECT(detail_has("killed"));
    spec.args = NULL;
    EXPECT(es_add_child(sup, &spec, &first, NULL) == ES_OK && ends_by_memory(first));
    do
        second = pid_of(sup, a);
    while (es_pid_equal(first, second));
    EXPECT(ends_by_messages(second));
}

STORY(each_kind_of_child_has_its_limits_in_init_and_after_a_restart, "")
{
    begin();
    check_limits((es_child_spec){.id = "a", ES_START(greedy), LIMITS});
    check_limits((es_child_spec){.id = "a", .start = starts_greedy, LIMITS});
    check_limits((es_child_spec){.id = "a", ES_START(greedy), .isolated = true, LIMITS});
}

ES_SUPERVISOR(dropping_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, .partitions = 2,
              ES_CHILDREN({ES_START(greedy), LIMITS, .message_limit_policy = ES_LIMIT_DROP_NEWEST}));

LOGGED_STORY(one_of_many_children_has_the_limit_and_its_policy)
{
    es_pid pid = ES_NO_PID;
    up_with(&dropping_sup);
    EXPECT(es_start_child(es_partition(&dropping_sup, 1), none, &pid, NULL) == ES_OK);
    for (int i = 0; i < 2 * MESSAGES; i++) {
        es_cast(pid, block);
        let_all_come_to_rest();
    }
    EXPECT(info_at_rest(pid).messages == MESSAGES);
}

static es_err links_later(es_term args, es_started *out)
{
    if (es_is(args, crash))
        es_exit(crash);
    out->pid = es_spawn_opt(ES_WITH(.name = "c"), waits);
    return es_link(out->pid);
}

LOGGED_STORY(the_limits_of_a_start_function_reach_its_child_and_no_other)
{
    const es_pid sup = up_with(&empty_sup);
    es_child_spec limited = {.id = "a", .start = links_later, LIMITS};
    es_child_spec unlimited = {.id = "b", ES_START(greedy, .args = "grow")};
    EXPECT(es_add_child(sup, &limited, NULL, NULL) != ES_OK && detail_has("in one step"));
    let_all_come_to_rest();
    EXPECT(es_pid_is_none(es_whereis(c)) && es_add_child(sup, &unlimited, NULL, NULL) == ES_OK);
    limited.args = "crash";
    unlimited.id = "c";
    EXPECT(es_add_child(sup, &limited, NULL, NULL) == ES_ECLOSED);
    EXPECT(es_add_child(sup, &unlimited, NULL, NULL) == ES_OK);
}

static const es_child_spec versions[] = {{.id = "a", ES_START(greedy), .message_limit = MESSAGES},
                                         {.id = "a", ES_START(greedy), .memory_limit_bytes = BYTES}};
static int version;

static es_answer changing_init(es_supervisor_spec *spec, es_term args)
{
    (void)args;
    spec->children = &versions[version];
    spec->child_count = 1;
    return es_ok();
}
ES_SUPERVISOR(changing_sup, .init = changing_init);

LOGGED_STORY(new_limits_hold_from_the_next_start)
{
    begin();
    version = 0;
    const es_pid sup = up_with(&changing_sup);
    version = 1;
    EXPECT(es_sys_suspend(sup) == ES_OK && es_sys_change_code(sup, none, none) == ES_OK &&
           es_sys_resume(sup) == ES_OK);
    EXPECT(ends_by_messages(pid_of(sup, a)));
    let_all_come_to_rest();
    EXPECT(ends_by_memory(pid_of(sup, a)));
    EXPECT(is_logged("more than 1 restart within"));
}

LOGGED_STORY(a_spawn_that_fails_is_logged_once_a_second_with_its_line)
{
    char line[100];
    begin();
    for (int i = 0; i < 11; i++) {
        es_sleep(i == 10 ? 1000 : 0);
        snprintf(line, sizeof line, "supervisor_limits.c:%d: spawn: the name is taken", __LINE__ + 1);
        es_spawn_opt(ES_WITH(.name = "boss"), returns);
        EXPECT(es_last_error() == ES_ETAKEN);
    }
    EXPECT(times_logged(line) == 2 && is_logged("suppressed 9 similar"));
    es_start_opt(ES_WITH(.name = "boss"), &greedy, none);
    es_start(&worker_server, ignore);
    EXPECT(is_logged("has the name boss") && times_logged("no process was started") == 3);
}

ES_LISTENER(counting_listener, .server = &worker_server, .address = "127.0.0.1:0", .counts_malloc = true);

STORY(counting_malloc_is_rejected_without_the_guarded_library, "")
{
    es_pid pid;
    es_term reason = es_none();
    char text[300];
    EXPECT(es_pid_is_none(es_spawn_opt(ES_WITH(.counts_malloc = true), returns)));
    EXPECT(es_last_error() == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "pkg-config --libs engset-guarded") != NULL);
    EXPECT(es_try_start(NULL, &counting_listener, none, &pid, &reason) != ES_OK);
    es_print(text, sizeof text, reason);
    EXPECT(strstr(text, "pkg-config --libs engset-guarded") != NULL);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
