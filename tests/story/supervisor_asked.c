/* supervisor_asked.c - requests to a supervisor, changes of its code, and its memory. */
#include "supervisor.h"
#include "supervise/spec.h"

ES_ATOMS(d, invalid_shutdown, specs, inner, w, get_childspec, significant, modules, a_worker);

static void adds_a(es_pid *sup)
{
    es_pid pid;
    es_term why = es_none();
    const es_child_spec spec = CHILD(a);
    es_err error = es_add_child(*sup, &spec, &pid, &why);
    es_exit(error == ES_OK                                                                 ? es_am_ok
            : error == ES_EEXIST && es_match(why, ES_TUPLE(es_am_already_started, ES_ANY)) ? more
                                                                                           : r);
}

STORY(of_two_processes_that_add_the_same_child_one_succeeds, "SUP-66")
{
    es_ref ref;
    static es_pid sup;
    begin();
    sup = up_with(&empty_sup);
    es_spawn_monitor(&ref, adds_a, &sup);
    es_spawn_monitor(&ref, adds_a, &sup);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, es_am_ok)));
    EXPECT(got(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, more)));
}

typedef struct {
    int64_t nothing;
} circular;

static es_answer circular_init(circular *self, es_term args)
{
    es_info info;
    es_pid pid;
    const es_child_spec spec = CHILD(a);
    (void)self, (void)args;
    EXPECT(es_process_info(es_self(), &info));
    EXPECT(es_add_child(info.parent, &spec, &pid, NULL) == ES_EDEADLK &&
           strstr(es_last_detail(), "its own child"));
    return es_ok();
}

ES_SERVER(circular_server, circular, .init = circular_init);

ES_SUPERVISOR(circle_sup, ES_CHILDREN({.id = "a", ES_START(circular_server)}));

STORY(a_child_that_asks_its_supervisor_in_init_is_told_of_the_circle, "SUP-67")
{
    begin();
    EXPECT(es_is_alive(up_with(&circle_sup)));
}

STORY(children_can_be_checked_without_starting_any, "SUP-08")
{
    static const es_child_spec good[] = {CHILD(a), CHILD(b)}, twins[] = {CHILD(a), CHILD(a)},
                               hasty[] = {CHILD(a, .shutdown_ms = -7)};
    begin();
    EXPECT(es_check_children(&(es_supervisor_spec){.children = good, .child_count = 2}) == ES_OK);
    EXPECT(es_check_children(&(es_supervisor_spec){.children = twins, .child_count = 2}) == ES_EINVAL &&
           strstr(es_last_detail(), "{duplicate_child_name,a}"));
    EXPECT(es_check_children(&(es_supervisor_spec){.children = hasty, .child_count = 1}) == ES_EINVAL &&
           strstr(es_last_detail(), "{invalid_shutdown,-7}"));
    EXPECT(is_quiet());
}

STORY(what_is_said_of_a_child_can_be_asked, "SUP-05")
{
    static const es_child_spec quick = CHILD(d, .restart = ES_TRANSIENT, .shutdown_ms = ES_BRUTAL_KILL);
    begin();
    es_pid sup = up_with(&plain_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_term all = es_call(sup, ES_TUPLE(get_childspec, a), 5000);
    EXPECT(
        es_match(all, ES_TUPLE(es_am_ok, ES_MAP(es_am_id, a, es_am_restart, es_am_permanent, es_am_shutdown,
                                                5000, es_am_type, es_am_worker, significant, false))));
    EXPECT(es_match(
        all, ES_TUPLE(es_am_ok, ES_MAP(es_am_start, ES_TUPLE(ES_ANY, es_am_start_link, ES_LIST(ES_ANY)),
                                       modules, ES_LIST(ES_ANY)))));
    EXPECT(es_add_child(sup, &quick, NULL, NULL) == ES_OK);
    all = es_call(sup, ES_TUPLE(get_childspec, d), 5000);
    EXPECT(es_match(
        all, ES_TUPLE(es_am_ok, ES_MAP(es_am_restart, es_am_transient, es_am_shutdown, es_am_brutal_kill))));
    EXPECT(es_match(es_call(sup, ES_TUPLE(get_childspec, w), 5000), ES_TUPLE(es_am_error, es_am_not_found)));
}

static _Atomic(bool) is_second_version;

static es_answer with_one_inside(es_supervisor_spec *spec, es_term args)
{
    static const es_child_spec inner[] = {{.id = "inner", ES_START(empty_sup), .type = ES_CHILD_SUPERVISOR}};
    (void)args;
    spec->children = inner;
    spec->child_count = 1;
    return es_ok();
}

ES_SUPERVISOR(nesting_sup, .init = with_one_inside);

STORY(a_child_that_is_described_anew_is_counted_once, "SUP-65")
{
    es_child_counts n;
    begin();
    es_pid sup = up_with(&nesting_sup);
    for (int i = 0; i < 2; i++) {
        EXPECT(es_count_children(sup, &n) == ES_OK && n.specs == 1 && n.active == 1 && n.supervisors == 1 &&
               n.workers == 0);
        EXPECT(es_sys_suspend(sup) == ES_OK && es_sys_change_code(sup, none, none) == ES_OK &&
               es_sys_resume(sup) == ES_OK);
    }
}

static es_answer of_its_version(es_supervisor_spec *spec, es_term args)
{
    static const es_child_spec first[] = {CHILD(a), CHILD(b)},
                               second[] = {CHILD(b, .restart = ES_TEMPORARY), CHILD(c)};
    (void)args;
    spec->children = atomic_load(&is_second_version) ? second : first;
    spec->child_count = 2;
    spec->intensity = atomic_load(&is_second_version) ? 10 : 1;
    return es_ok();
}

ES_SUPERVISOR(versions_sup, .init = of_its_version);

STORY(another_version_holds_from_the_next_restart_on, "SUP-65")
{
    begin();
    atomic_store(&is_second_version, false);
    es_pid sup = up_with(&versions_sup);
    EXPECT(ALL_COME_UP(a, b));
    es_pid pid_a = pid_of(sup, a), pid_b = pid_of(sup, b);
    atomic_store(&is_second_version, true);
    EXPECT(es_sys_suspend(sup) == ES_OK && es_sys_change_code(sup, none, none) == ES_OK &&
           es_sys_resume(sup) == ES_OK);
    EXPECT(es_pid_equal(pid_of(sup, a), pid_a) && es_pid_equal(pid_of(sup, b), pid_b) &&
           shows(sup, c, es_am_undefined));
    for (int i = 0; i < 3; i++) {
        es_cast(pid_of(sup, a), crash);
        EXPECT(next_is(down, a) && next_is(up, a));
    }
    es_cast(pid_b, crash);
    EXPECT(next_is(down, b));
    while (knows(sup, b))
        es_yield();
    EXPECT(is_quiet());
}

/* The memory of the process when it has handled all its messages. */
static int64_t memory_of(es_pid pid)
{
    es_info info = {0};
    es_sleep(1);
    EXPECT(es_process_info(pid, &info));
    return info.memory_bytes;
}

static es_err fails_for_a_reason(es_term args, es_started *out)
{
    (void)args;
    out->info = es_keep(ES_TUPLE(fails, r));
    return ES_ECLOSED;
}

/* Makes each request, also such that fail. */
static void asks_for_everything(es_pid sup)
{
    static const es_child_spec spec = {.id = "d", .start = starts_with_info, .args = "d"},
                               bad = {.id = "bad", .start = fails_for_a_reason};
    es_pid pid;
    es_term why = es_none();
    EXPECT(es_add_child(sup, &spec, &pid, &why) == ES_OK && next_is(up, d));
    es_drop(why);
    EXPECT(es_add_child(sup, &spec, &pid, &why) == ES_EEXIST);
    es_drop(why);
    EXPECT(es_add_child(sup, &spec, NULL, NULL) == ES_EEXIST && es_delete_child(sup, d) != ES_OK);
    EXPECT(es_terminate_child(sup, d) == ES_OK && next_is(down, d));
    EXPECT(es_restart_child(sup, d) == ES_OK && next_is(up, d) && es_restart_child(sup, d) != ES_OK);
    EXPECT(es_terminate_child(sup, d) == ES_OK && next_is(down, d) && es_delete_child(sup, d) == ES_OK);
    EXPECT(es_add_child(sup, &bad, &pid, &why) == ES_ECLOSED && es_match(why, ES_TUPLE(fails, r)));
    es_drop(why);
    es_drop(es_call(sup, ES_TUPLE(get_childspec, a), 5000));
    EXPECT(knows(sup, a) && !knows(sup, d));
}

SIMULATED_STORY(what_is_asked_of_a_supervisor_leaves_nothing_behind, "")
{
    begin();
    es_pid sup = up_with(&plain_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    asks_for_everything(sup);
    int64_t of_sup = memory_of(sup), mine = memory_of(es_self());
    for (int i = 0; i < 20; i++)
        asks_for_everything(sup);
    EXPECT(memory_of(sup) == of_sup && memory_of(es_self()) == mine);
}

/* How many of the next calls of the start function fail. */
static _Atomic(int) failures_to_come;

static es_err fails_or_starts(es_term args, es_started *out)
{
    if (atomic_load(&failures_to_come) <= 0)
        return es_try_start(ES_WITH(.link = true), &worker_server, args, &out->pid, NULL);
    atomic_fetch_sub(&failures_to_come, 1);
    return fails_for_a_reason(args, out);
}

ES_SUPERVISOR(slowly_failing_sup, .intensity = 100, .period_s = 1,
              ES_CHILDREN({.id = "d",
                           .start = fails_or_starts,
                           .args = "d",
                           .backoff = {.first_ms = 100, .max_ms = 100}}));

static void comes_back_after(es_pid sup, int failures)
{
    atomic_store(&failures_to_come, failures);
    es_cast(pid_of(sup, d), crash);
    EXPECT(next_is(down, d) && next_is(up, d) && atomic_load(&failures_to_come) == 0);
}

SIMULATED_STORY(restarts_that_fail_leave_nothing_behind, "")
{
    begin();
    atomic_store(&failures_to_come, 0);
    es_pid sup = up_with(&slowly_failing_sup);
    EXPECT(next_is(up, d));
    comes_back_after(sup, 20);
    int64_t before = memory_of(sup);
    comes_back_after(sup, 100);
    EXPECT(memory_of(sup) == before);
}

ES_SUPERVISOR(informed_sup, .intensity = 1000,
              ES_CHILDREN({.id = "a", .start = starts_with_info, .args = "a"}));

SIMULATED_STORY(what_comes_beside_a_pid_is_not_kept_at_each_restart, "SUP-15")
{
    int64_t before = 0;
    begin();
    es_pid sup = up_with(&informed_sup);
    EXPECT(next_is(up, a));
    for (int i = 0; i < 80; i++) {
        es_cast(pid_of(sup, a), crash);
        EXPECT(next_is(down, a) && next_is(up, a));
        if (i == 20) /* the list of restart times has its full size by then */
            before = memory_of(sup);
        if (i == 30)
            EXPECT(memory_of(sup) == before);
    }
}

/* The child's spec is on a stack that has been left when the supervisor restarts the child. */
static __attribute__((noinline)) void adds_on_its_stack(es_pid sup)
{
    char name[32], id[16], args[16];
    snprintf(id, sizeof id, "a");
    snprintf(name, sizeof name, "%s_worker", id);
    snprintf(args, sizeof args, "a");
    es_child_spec spec = {.id = id, ES_START(worker_server, .name = name, .args = args)};
    EXPECT(es_add_child(sup, &spec, NULL, NULL) == ES_OK && next_is(up, a));
    memset(name, 'x', sizeof name - 1);
    memset(id, 'x', sizeof id - 1);
    memset(args, 'x', sizeof args - 1);
}

STORY(a_child_that_is_added_needs_its_description_no_longer, "")
{
    begin();
    es_pid sup = up_with(&empty_sup);
    adds_on_its_stack(sup);
    es_pid first = es_whereis(a_worker);
    EXPECT(es_pid_equal(first, pid_of(sup, a)));
    es_cast(first, crash);
    EXPECT(next_is(down, a) && next_is(up, a));
    EXPECT(!es_pid_is_none(es_whereis(a_worker)) && es_pid_equal(es_whereis(a_worker), pid_of(sup, a)));
}

static void adds_and_waits(es_term args)
{
    es_pid sup = ES_NO_PID;
    (void)es_get_pid(args, &sup);
    adds_on_its_stack(sup);
}

/* The process is killed while its request waits. Its stack, with the spec, is gone, and the child starts
 * all the same. */
STORY(a_process_that_adds_a_child_and_is_killed_before_the_answer_disturbs_no_other, "")
{
    begin();
    es_pid sup = up_with(&empty_sup);
    es_suspend(sup);
    es_pid asker = es_spawn(adds_and_waits, sup);
    es_info info;
    while (es_process_info(asker, &info) && info.state != ES_STATE_WAITING)
        es_sleep(1);
    es_send_exit(asker, es_am_kill);
    wait_for_end(asker);
    es_resume(sup);
    EXPECT(next_is(up, a) && !es_pid_is_none(pid_of(sup, a)));
}

STORY(bytes_are_no_description_of_a_child, "")
{
    char bytes[sizeof(es_child_spec)];
    es_pid pid = ES_NO_PID;
    memset(bytes, 'A', sizeof bytes);
    begin();
    es_pid sup = up_with(&empty_sup), many = up_with(&many_sup);
    EXPECT(es_start_child(sup, es_bytes(bytes, sizeof bytes), &pid, NULL) != ES_OK);
    EXPECT(es_add_child(many, (&(const es_child_spec){.id = "a", ES_START(worker_server, .args = "a")}), &pid,
                        NULL) == ES_EINVAL);
    es_term why = es_none();
    EXPECT(es_add_child(sup, (&(const es_child_spec)CHILD(a, .shutdown_ms = -7)), &pid, &why) == ES_EINVAL &&
           es_match(why, ES_TUPLE(invalid_shutdown, -7)));
    EXPECT(is_quiet() && es_is_alive(sup) && es_is_alive(many));
}

static void *asks_from_outside(void *sup)
{
    const es_pid to = *(const es_pid *)sup;
    const es_child_spec spec = CHILD(a);
    es_pid pid = ES_NO_PID;
    es_child_counts counts = {0};
    es_term why = es_none();
    EXPECT(es_add_child(to, &spec, &pid, &why) == ES_OK && es_is_alive(pid));
    EXPECT(es_add_child(to, &spec, NULL, &why) == ES_EEXIST &&
           es_match(why, ES_TUPLE(es_am_already_started, pid)));
    es_drop(why);
    EXPECT(es_count_children(to, &counts) == ES_OK && counts.active == 1);
    EXPECT(es_terminate_child(to, a) == ES_OK && es_delete_child(to, a) == ES_OK);
    return NULL;
}

/* Another node can send any bytes, also those of an earlier description, and name any process as the caller. */
STORY(a_description_that_was_used_is_refused, "")
{
    const es_child_spec spec = CHILD(a);
    es_term why = es_none();
    size_t size;
    uint64_t id;
    begin();
    es_pid sup = up_with(&empty_sup);
    const void *packed = esi_spec_pack(&spec, &size, &id);
    void *copy = es_alloc(size);
    memcpy(copy, packed, size);
    esi_spec_withdraw(id);
    EXPECT(es_try_call(sup, ES_TUPLE(es_am_start_child, es_bytes(copy, size)), 5000, &why) == ES_ECLOSED);
    EXPECT(es_match(why, ES_TUPLE(es_am_undef, ES_ANY)));
}

REAL_STORY(a_thread_that_is_no_process_may_ask_a_supervisor_too, 1, "")
{
    pthread_t thread;
    begin();
    es_pid sup = up_with(&empty_sup);
    if (EXPECT(pthread_create(&thread, NULL, asks_from_outside, &sup) == 0))
        pthread_join(thread, NULL);
    EXPECT(es_is_alive(sup));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
