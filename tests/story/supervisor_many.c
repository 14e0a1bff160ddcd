/* supervisor_many.c - many children of one kind, and partitions. */
#include "supervisor.h"
#include "term/atom.h"

ES_ATOMS(d, start_spec, w);

ES_ATOM(last_part, "parts_sup/3");

ES_SUPERVISOR(two_templates_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN(CHILD(a), CHILD(b)));

STORY(each_of_many_is_restarted_with_its_own_arguments, "SUP-54 SUP-55 SUP-56")
{
    es_pid first, second;
    begin();
    EXPECT(refused_with(&two_templates_sup, ES_TUPLE(start_spec, ES_ANY)));
    es_pid sup = up_with(&many_sup);
    EXPECT(es_start_child(sup, a, &first, NULL) == ES_OK && next_is(up, a));
    EXPECT(es_start_child(sup, ES_TUPLE(b, 1), &second, NULL) == ES_OK && next_is(up, b));
    es_cast(first, crash);
    EXPECT(next_is(down, a) && next_is(up, a));
    EXPECT(es_terminate_child(sup, w) == ES_EINVAL);
    EXPECT(es_terminate_child(sup, second) == ES_OK && next_is(down, b));
    EXPECT(es_terminate_child(sup, second) == ES_OK);
    EXPECT(es_terminate_child(sup, es_self()) == ES_ENOTFOUND);
}

STORY(a_crowd_that_is_killed_is_forgotten, "SUP-57")
{
    enum { CROWD = 1000 };
    static es_pid pids[CROWD];
    es_child_counts n;
    begin();
    es_pid sup = up_with(&crowd_sup);
    for (int i = 0; i < CROWD; i++)
        EXPECT(es_start_child(sup, ES_TUPLE(d, i), &pids[i], NULL) == ES_OK);
    for (int i = 0; i < CROWD; i++)
        es_send_exit(pids[i], es_am_kill);
    do
        EXPECT(es_count_children(sup, &n) == ES_OK);
    while (n.active > 0);
    EXPECT(n.workers == 0 && es_is_alive(sup));
}

ES_SUPERVISOR(many_slow_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, .intensity = 10,
              ES_CHILDREN({.id = "w", ES_START(worker_server), .backoff = {.first_ms = 1000}}));

/* Source: OTP supervisor, find_child/2: a child that is being restarted is known by its last pid. */
SIMULATED_STORY(one_of_many_that_waits_to_come_back_is_ended_by_its_last_pid, "SUP-42 SUP-56")
{
    es_pid first, second;
    begin();
    es_pid sup = up_with(&many_slow_sup);
    EXPECT(es_start_child(sup, a, &first, NULL) == ES_OK && next_is(up, a));
    EXPECT(es_start_child(sup, b, &second, NULL) == ES_OK && next_is(up, b));
    es_cast(first, crash);
    EXPECT(next_is(down, a));
    es_cast(second, crash);
    EXPECT(next_is(down, b));
    es_sleep(1);
    EXPECT(es_terminate_child(sup, first) == ES_OK);
    EXPECT(next_is(up, b));
    es_sleep(2000);
    EXPECT(is_quiet() && es_is_alive(sup));
    es_child_counts n;
    EXPECT(es_count_children(sup, &n) == ES_OK && n.active == 1 && n.workers == 1);
}

/* The child has no id and no pid, so no request could name it. */
STORY(one_of_many_that_does_not_want_to_come_back_is_forgotten, "")
{
    es_pid pid;
    es_child_counts n;
    begin();
    es_pid sup = up_with(&many_sup);
    EXPECT(es_start_child(sup, a, &pid, NULL) == ES_OK && next_is(up, a));
    atomic_store(&ignores[0], true);
    es_cast(pid, crash);
    EXPECT(next_is(down, a));
    wait_for_end(pid);
    do
        EXPECT(es_count_children(sup, &n) == ES_OK);
    while (n.active > 0);
    es_sleep(1);
    EXPECT(es_count_children(sup, &n) == ES_OK && n.workers == 0);
}

ES_SUPERVISOR(
    endless_crowd_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE,
    ES_CHILDREN({.id = "w", ES_START(lingering_server), .restart = ES_TEMPORARY, .shutdown_ms = INT64_MAX}));

SIMULATED_STORY(a_crowd_that_may_take_as_long_as_can_be_said_is_waited_for, "SUP-47")
{
    begin();
    es_pid sup = up_with(&endless_crowd_sup);
    EXPECT(es_start_child(sup, a, NULL, NULL) == ES_OK);
    es_send_exit(sup, es_am_shutdown);
    EXPECT(next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));
}

ES_SUPERVISOR(stubborn_crowd_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({.id = "w", .start = start_stubborn, .restart = ES_TEMPORARY, .shutdown_ms = 200}));

STORY_WITH(a_crowd_is_stopped_within_one_time, 100000, "SUP-58", play_in_ten_worlds)
{
    long crowd = rounds(100000);
    es_pid pid;
    begin();
    es_pid sup = up_with(&stubborn_crowd_sup);
    for (long i = 0; i < crowd; i++)
        EXPECT(es_start_child(sup, none, &pid, NULL) == ES_OK);
    int64_t before_ns = es_now_ns();
    es_send_exit(sup, es_am_shutdown);
    EXPECT(got_exit(sup, es_am_shutdown));
    EXPECT(es_now_ns() - before_ns < 2 * 200 * INT64_C(1000000));
}

/* Needs as many milliseconds for its terminate as its start argument says. */
typedef struct {
    int64_t needs_ms;
} tidy;

static es_answer tidy_init(tidy *self, es_term args)
{
    es_trap_exit(true);
    (void)es_match(args, &self->needs_ms);
    return es_ok();
}

static void tidy_terminate(tidy *self, es_term reason)
{
    (void)reason;
    es_sleep(self->needs_ms);
    (void)es_send(boss, ES_TUPLE(down, self->needs_ms));
}

ES_SERVER(tidy_server, tidy, .init = tidy_init, .terminate = tidy_terminate);

ES_SUPERVISOR(tidy_crowd_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({ES_START(tidy_server), .restart = ES_TEMPORARY, .shutdown_ms = 2000}));

SIMULATED_STORY(each_of_a_crowd_has_its_whole_time_to_end, "SUP-58")
{
    begin();
    es_pid sup = up_with(&tidy_crowd_sup);
    es_ref slow_one = {0};
    static const int64_t needs_ms[] = {0, 300, 1999, 2100};
    for (int i = 0; i < 4; i++) {
        es_pid pid = ES_NO_PID;
        EXPECT(es_start_child(sup, needs_ms[i], &pid, NULL) == ES_OK);
        slow_one = es_monitor(pid);
    }
    int64_t before_ns = es_now_ns();
    es_send_exit(sup, es_am_shutdown);
    EXPECT(got_exit(sup, es_am_shutdown));
    EXPECT((es_now_ns() - before_ns) / 1000000 == 2000);
    for (int i = 0; i < 3; i++)
        EXPECT(there_is(ES_TUPLE(down, needs_ms[i])));
    EXPECT(there_is(ES_TUPLE(es_am_DOWN, slow_one, ES_ANY, ES_ANY, es_am_killed)));
}

/* The reductions that the supervisor needs for a child. They do not grow with the number of children. */
static int64_t reductions_for(es_pid sup, long count, es_pid *pids)
{
    es_info before, after;
    EXPECT(es_process_info(sup, &before));
    for (long i = 0; i < count; i++)
        EXPECT(es_start_child(sup, none, &pids[i], NULL) == ES_OK);
    for (long i = 0; i < count; i++)
        EXPECT(es_terminate_child(sup, pids[i]) == ES_OK);
    EXPECT(es_process_info(sup, &after));
    return (after.reductions - before.reductions) / count;
}

static void answers_at_once(es_term args)
{
    (void)args;
    es_init_ack(es_self());
    waits();
}

static es_err start_simply(es_term args, es_started *out)
{
    return start_linked(answers_at_once, args, out);
}

ES_SUPERVISOR(simple_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({.id = "w", .start = start_simply, .restart = ES_TEMPORARY}));

REAL_STORY(a_child_costs_the_same_however_many_there_are, 100000, "SUP-59")
{
    enum { FEW = 100 };
    long many = rounds(100000) > FEW ? rounds(100000) : FEW;
    es_pid *pids = es_alloc((size_t)many * sizeof *pids);
    begin();
    es_pid sup = up_with(&simple_sup);
    int64_t few_cost = reductions_for(sup, FEW, pids), many_cost = reductions_for(sup, many, pids);
    EXPECT(many_cost <= 3 * few_cost);
    es_free(pids);
}

ES_SUPERVISOR(never_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, .partitions = 2, ES_CHILDREN(CHILD(a)));
ES_SUPERVISOR(parts_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, .partitions = 4, .intensity = 5,
              ES_CHILDREN({ES_START(worker_server), .restart = ES_TEMPORARY}));

STORY(a_negative_key_has_a_partition, "")
{
    static const int64_t keys[] = {-1, -2, -3, -4, -5, INT64_MIN + 1, INT64_MIN};
    begin();
    (void)up_with(&parts_sup);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        EXPECT(!es_pid_is_none(es_partition(&parts_sup, keys[i])));
}

STORY(a_binary_has_the_partition_that_it_had_in_earlier_releases, "")
{
    static const struct {
        size_t size;
        int partition;
    } keys[] = {{0, 1}, {1, 3}, {7, 3}, {63, 2}, {64, 1}, {65, 2}, {127, 2}, {128, 3}, {129, 0}, {200, 2}};
    uint8_t bytes[200];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * 37 + 200);
    begin();
    (void)up_with(&parts_sup);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const es_pid expected = es_partition(&parts_sup, keys[i].partition);
        EXPECT(es_pid_equal(es_partition(&parts_sup, es_bytes(bytes, keys[i].size)), expected));
    }
}

STORY(many_children_are_shared_among_supervisors_by_their_keys, "SUP-10")
{
    enum { CHILDREN = 40 };
    es_pid pids[CHILDREN], before[4];
    begin();
    EXPECT(es_pid_is_none(es_partition(&parts_sup, 1)) && es_last_error() == ES_ECLOSED);
    esi_atom_set_limit(esi_atom_count());
    EXPECT(es_pid_is_none(es_partition(&never_sup, 1)) && es_last_error() == ES_ELIMIT);
    esi_atom_set_limit(ESI_ATOM_LIMIT_DEFAULT);
    es_pid top = up_with(&parts_sup);
    for (int i = 0; i < CHILDREN; i++) {
        EXPECT(es_start_child(es_partition(&parts_sup, i), ES_TUPLE(w, i), &pids[i], NULL) == ES_OK);
        EXPECT(next_is(up, w));
    }
    EXPECT(children_of(top) == 4);
    es_term list = es_none();
    EXPECT(es_which_children(top, &list) == ES_OK && es_list_length(list) == 4);
    es_pid last = es_partition(&parts_sup, 3); /* registered under its name */
    EXPECT(es_match(list, ES_CONS(ES_TUPLE(last_part, last, es_am_supervisor, ES_ANY), ES_ANY)));
    es_drop(list);
    for (int i = 0; i < 4; i++) {
        before[i] = es_partition(&parts_sup, i);
        EXPECT(children_of(before[i]) == CHILDREN / 4);
        EXPECT(es_pid_equal(before[i], es_partition(&parts_sup, i + 4)));
    }
    EXPECT(es_pid_equal(es_partition(&parts_sup, "a text"), es_partition(&parts_sup, "a text")));
    EXPECT(!es_pid_is_none(es_partition(&parts_sup, w)) && !es_pid_is_none(es_partition(&parts_sup, top)));
    EXPECT(es_pid_is_none(es_partition(&parts_sup, ES_NIL)) && es_last_error() == ES_EINVAL);
    EXPECT(es_pid_is_none(es_partition(&empty_sup, 1)) && es_last_error() == ES_EINVAL);

    es_ref watch = es_monitor(before[1]);
    es_send_exit(before[1], es_am_kill); /* ends this partition and its children, and no other process */
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, ES_ANY)) {
        }
    }
    for (int i = 0; i < CHILDREN / 4; i++)
        EXPECT(next_is(down, w));
    while (es_pid_is_none(es_partition(&parts_sup, 1)) ||
           es_pid_equal(es_partition(&parts_sup, 1), before[1]))
        es_yield();
    EXPECT(children_of(top) == 4 && children_of(es_partition(&parts_sup, 1)) == 0);
    for (int i = 0; i < 4; i++)
        EXPECT(i == 1 || es_pid_equal(es_partition(&parts_sup, i), before[i]));

    EXPECT(refused_with(&parts_sup, ES_ANY)); /* a node has one supervisor of this kind */
    es_send_exit(top, es_am_shutdown);
    EXPECT(got_exit(top, es_am_shutdown) && es_pid_is_none(es_partition(&parts_sup, 0)));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
