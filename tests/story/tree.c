/* tree.c - random supervision trees with random failures, compared with a model.
 *
 * Each process of the tree calls the recorder when it comes up, and the recorder monitors it from then on.
 * So the recorder knows which processes are alive, and in which order they came and went. After each
 * failure the test waits until the tree is quiet, and the record must be the model's: which processes are
 * stopped and started, in which order, and when a supervisor gives up. At the end many processes are
 * killed at once; then the test checks what must hold in any order. */
#include <engset/server.h>
#include <engset/supervisor.h>
#include <stdio.h>
#include "story.h"
#include "quiet.h"
#include "base/random.h"

ES_ATOMS(recorder, up, crash, leave, none, fails);

enum { MOST = 24, DEPTH = 4, LINES = 4000, INCIDENTS = 14, SLOT_MS = 700, SETTLE_MS = 1 };

/* ------------------------------------------------------------ the tree */

/* Number 0 is the root. A child's number is larger than its parent's. */
static struct node {
    int parent, depth;
    bool is_supervisor, is_significant, escalates, traps;
    es_restart restart;
    es_strategy strategy;
    es_auto_shutdown auto_shutdown;
    int intensity, period_s;
} tree[MOST];
static int count;
static struct esi_random chance;

static int below(int bound)
{
    return (int)esi_random_below(&chance, (uint64_t)bound);
}

static void grow(void)
{
    count = 3 + below(MOST - 3);
    for (int i = 0; i < count; i++) {
        struct node *n = &tree[i];
        *n = (struct node){.parent = -1, .depth = 1, .is_supervisor = i == 0};
        while (i && (n->parent < 0 || !tree[n->parent].is_supervisor))
            n->parent = below(i);
        if (i) {
            n->depth = tree[n->parent].depth + 1;
            n->is_supervisor = n->depth < DEPTH && below(3) == 0;
            n->restart = below(2) ? ES_PERMANENT : (es_restart)below(3);
            n->is_significant = n->restart != ES_PERMANENT && tree[n->parent].auto_shutdown && below(2);
        }
        n->escalates = below(2);
        n->traps = below(2);
        n->strategy = (es_strategy)below(3);
        n->auto_shutdown = below(2) ? ES_SHUTDOWN_NEVER : (es_auto_shutdown)below(3);
        n->intensity = below(2) ? below(5) : 20;
        n->period_s = 1 + below(5);
    }
}

/* ------------------------------------------------------------ the model: the expected events */

enum what { UP = 1, DOWN, FAILS };
struct line {
    enum what what;
    int member;
};

static struct line expected[LINES], seen[LINES];
static int expected_count, seen_count;
static struct {
    bool is_up, is_known;
    int fails; /* this many of its next starts fail */
    int64_t restarts_ms[32];
    int restart_count;
} model[MOST];
static int64_t now_ms;

static void expect(enum what what, int member)
{
    model[member].is_up = what == UP;
    if (EXPECT(expected_count < LINES))
        expected[expected_count++] = (struct line){what, member};
}

static bool is_child(int member, int parent)
{
    return member > 0 && tree[member].parent == parent && model[member].is_known;
}

/* Stops the process and all below it, the latest first. */
static void model_stop(int member)
{
    if (!model[member].is_up)
        return;
    for (int i = count - 1; i > member; i--)
        if (is_child(i, member))
            model_stop(i);
    expect(DOWN, member);
}

/* Starts the process and all below it, in order. If one start fails, none of them is left. */
static bool model_start(int member)
{
    if (model[member].fails > 0) {
        model[member].fails--;
        expect(FAILS, member);
        return false;
    }
    expect(UP, member);
    model[member].restart_count = 0;
    for (int i = member + 1; i < count; i++)
        model[i].is_known = model[i].is_known || tree[i].parent == member;
    for (int i = member + 1; i < count; i++)
        if (is_child(i, member) && !model_start(i)) {
            model_stop(member);
            return false;
        }
    return true;
}

static bool model_admits(int supervisor)
{
    int left = 0;
    int64_t *times = model[supervisor].restarts_ms;
    for (int i = 0; i < model[supervisor].restart_count; i++)
        if (now_ms - times[i] <= tree[supervisor].period_s * 1000)
            times[left++] = times[i];
    bool admits = left < tree[supervisor].intensity;
    if (admits)
        times[left++] = now_ms;
    model[supervisor].restart_count = left;
    return admits;
}

/* Restarts a child, with those that the strategy takes along. Returns the child that could not be started,
 * or 0. */
static int model_round(int supervisor, int member)
{
    bool all = tree[supervisor].strategy == ES_ONE_FOR_ALL, one = tree[supervisor].strategy == ES_ONE_FOR_ONE;
    int first = all ? 1 : member, last = one ? member : count - 1;
    for (int i = last; i >= first; i--)
        if (is_child(i, supervisor)) {
            model_stop(i);
            model[i].is_known = tree[i].restart != ES_TEMPORARY;
        }
    for (int i = first; i <= last; i++)
        if (is_child(i, supervisor) && !model_start(i))
            return i;
    return 0;
}

static void model_ended(int supervisor, int member, bool is_failure);

static void model_gives_up(int supervisor)
{
    model_stop(supervisor);
    if (supervisor)
        model_ended(tree[supervisor].parent, supervisor, tree[supervisor].escalates);
}

static bool model_shuts_down(int supervisor, int member)
{
    bool is_last = true;
    for (int i = 1; i < count; i++)
        is_last = is_last && !(is_child(i, supervisor) && tree[i].is_significant && model[i].is_up);
    return tree[member].is_significant && (tree[supervisor].auto_shutdown == ES_SHUTDOWN_ON_ANY || is_last);
}

/* A child has ended. */
static void model_ended(int supervisor, int member, bool is_failure)
{
    es_restart restart = tree[member].restart;
    if (restart == ES_PERMANENT || (restart == ES_TRANSIENT && is_failure)) {
        for (int next = member; next; next = model_round(supervisor, next))
            if (!model_admits(supervisor)) {
                model_gives_up(supervisor);
                return;
            }
        return;
    }
    model[member].is_known = restart != ES_TEMPORARY;
    if (model_shuts_down(supervisor, member))
        model_gives_up(supervisor);
}

/* ------------------------------------------------------------ the recorder: the observed events */

static struct {
    es_pid pid;
    es_ref ref;
    bool is_up;
    int fails;
} actual[MOST];

static void record(enum what what, int member)
{
    actual[member].is_up = what == UP;
    if (EXPECT(seen_count < LINES))
        seen[seen_count++] = (struct line){what, member};
}

/* A process that comes up is alive once, and so is its parent. A process that ends leaves none alive below
 * it. One that was stopped in its init may have ended before the recorder monitors it: then its end comes
 * later than that of its parent. */
static void check(enum what what, int member)
{
    es_info info;
    if (what == UP)
        EXPECT(!actual[member].is_up && (member == 0 || actual[tree[member].parent].is_up));
    for (int i = member + 1; what == DOWN && i < count; i++)
        EXPECT(tree[i].parent != member || !actual[i].is_up || !es_process_info(actual[i].pid, &info));
}

static void came_up(es_term from, int64_t member, es_pid pid)
{
    bool is_to_fail = actual[member].fails > 0;
    check(is_to_fail ? FAILS : UP, (int)member);
    actual[member].fails -= is_to_fail;
    record(is_to_fail ? FAILS : UP, (int)member);
    if (!is_to_fail) {
        actual[member].pid = pid;
        actual[member].ref = es_monitor(pid);
    }
    es_reply_to(from, is_to_fail ? fails : up);
}

static void went(es_ref ref)
{
    for (int i = 0; i < count; i++)
        if (actual[i].is_up && es_ref_equal(actual[i].ref, ref)) {
            check(DOWN, i);
            record(DOWN, i);
        }
}

static void records(void)
{
    es_term from;
    es_ref ref;
    es_pid pid;
    int64_t member;
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(up, &member, &pid)) {
                came_up(from, member, pid);
            }
            es_case(ES_TUPLE(es_am_DOWN, &ref, ES_ANY, ES_ANY, ES_ANY)) {
                went(ref);
            }
        }
}

/* ------------------------------------------------------------ the processes of the tree */

static bool comes_up(es_term args, int64_t *member)
{
    es_term answer;
    EXPECT(es_match(args, member));
    answer = es_call(recorder, ES_TUPLE(up, *member, es_self()), ES_INFINITY);
    return es_is(answer, up);
}

typedef struct {
    int64_t member;
} worker;

static es_answer worker_init(worker *self, es_term args)
{
    if (!comes_up(args, &self->member))
        return es_stop(fails);
    es_trap_exit(tree[self->member].traps);
    return es_ok();
}

static es_answer worker_cast(worker *self, es_term message)
{
    es_term reason;
    (void)self;
    if (es_match(message, ES_TUPLE(leave, &reason)))
        return es_stop(reason);
    es_exit(crash);
}
ES_SERVER(tree_worker, worker, .init = worker_init, .cast = worker_cast);

static es_answer describes(es_supervisor_spec *spec, es_term args);
ES_SUPERVISOR(tree_supervisor, .init = describes);

/* The spec of a supervisor, by its number. */
static es_answer describes(es_supervisor_spec *spec, es_term args)
{
    static es_child_spec children[MOST][MOST];
    static char names[MOST][16], numbers[MOST][16];
    int64_t member;
    comes_up(args, &member);
    const struct node *n = &tree[member];
    *spec = (es_supervisor_spec){.strategy = n->strategy,
                                 .intensity = n->intensity ? n->intensity : ES_NO_RESTARTS,
                                 .period_s = n->period_s,
                                 .auto_shutdown = n->auto_shutdown,
                                 .children = children[member]};
    for (int i = (int)member + 1; i < count; i++) {
        if (tree[i].parent != member)
            continue;
        snprintf(names[i], sizeof names[i], "n%d", i);
        snprintf(numbers[i], sizeof numbers[i], "%d", i);
        children[member][spec->child_count++] =
            (es_child_spec){.id = names[i],
                            .behaviour = tree[i].is_supervisor ? &tree_supervisor : &tree_worker,
                            .args = numbers[i],
                            .restart = tree[i].restart,
                            .type = tree[i].is_supervisor ? ES_CHILD_SUPERVISOR : ES_CHILD_WORKER,
                            .significant = tree[i].is_significant,
                            .escalate = tree[i].escalates};
    }
    return es_ok();
}

/* ------------------------------------------------------------ the test */

static void show(const char *title, const struct line *lines, int lines_count)
{
    static const char *const words[] = {"", "+", "-", "!"};
    print_message("%s:", title);
    for (int i = 0; i < lines_count; i++)
        print_message(" %s%d", words[lines[i].what], lines[i].member);
    print_message("\n");
}

/* Is the record the same as that of the model? The tree must be quiet. */
static bool is_as_expected(void)
{
    int same = 0;
    while (same < seen_count && same < expected_count && seen[same].what == expected[same].what &&
           seen[same].member == expected[same].member)
        same++;
    if (EXPECT(same == seen_count && same == expected_count))
        return true;
    show("expected", expected, expected_count);
    show("seen    ", seen, seen_count);
    return false;
}

/* A random worker that is up, or -1. */
static int random_worker(void)
{
    for (int tries = 0; tries < 4 * MOST; tries++) {
        int member = below(count);
        if (actual[member].is_up && !tree[member].is_supervisor)
            return member;
    }
    return -1;
}

/* Makes some of the next starts fail. */
static void spoil_starts(void)
{
    for (int i = 1; i < count; i++) {
        model[i].fails = actual[i].fails = 0;
        if (!tree[i].is_supervisor && below(8) == 0)
            model[i].fails = actual[i].fails = 1 + below(2);
    }
}

static void incident(int member)
{
    int how = below(5);
    expect(DOWN, member);
    model_ended(tree[member].parent, member, how < 3 || (how == 3 && tree[member].escalates));
    if (how == 0)
        es_send_exit(actual[member].pid, es_am_kill);
    else if (how < 3)
        es_cast(actual[member].pid, crash);
    else
        es_cast(actual[member].pid, ES_TUPLE(leave, how == 3 ? es_am_shutdown : es_am_normal));
}

/* Kills many processes at once, in any order. Afterwards each permanent child of a supervisor that is up
 * is up. */
static void storm(void)
{
    for (int i = 1; i < count; i++) {
        actual[i].fails = below(8) == 0;
        if (actual[i].is_up && !tree[i].is_supervisor && below(3) == 0)
            es_send_exit(actual[i].pid, es_am_kill);
    }
    for (int i = 0; i < count; i++)
        actual[i].fails *= !tree[i].is_supervisor;
    es_sleep(SETTLE_MS);
    for (int i = 1; i < count; i++)
        EXPECT(tree[i].restart != ES_PERMANENT || !actual[tree[i].parent].is_up || actual[i].is_up);
}

static void begin(void)
{
    memset(model, 0, sizeof model);
    memset(actual, 0, sizeof actual);
    expected_count = seen_count = 0;
    es_trap_exit(true);
    es_spawn_opt(ES_WITH(.name = "recorder"), records);
    grow();
}

static long incidents, failed_starts, given_up, storms_survived;

static void goes_wrong_again_and_again(void)
{
    begin();
    es_pid root = es_start_link(&tree_supervisor, 0);
    int64_t start_ns = es_now_ns();
    model_start(0);
    for (int i = 0; i < INCIDENTS && is_as_expected() && actual[0].is_up && random_worker() >= 0; i++) {
        now_ms += (int64_t)SLOT_MS * below(4);
        int64_t early_ms = now_ms - (es_now_ns() - start_ns) / 1000000;
        es_sleep(early_ms > 0 ? early_ms : 0);
        spoil_starts();
        incident(random_worker());
        incidents++;
        es_sleep(SETTLE_MS);
    }
    is_as_expected();
    for (int i = 0; i < seen_count; i++)
        failed_starts += seen[i].what == FAILS;
    given_up += !actual[0].is_up;
    storm();
    storms_survived += actual[0].is_up;
    if (actual[0].is_up)
        es_send_exit(root, es_am_shutdown);
    EXPECT(got_exit(root, es_am_shutdown));
    es_sleep(SETTLE_MS);
    for (int i = 0; i < count; i++)
        EXPECT(!actual[i].is_up);
}

static void a_tree_does_what_the_model_says(void **state)
{
    long seeds = ESI_ASAN ? 400 : rounds(20000) > 2000 ? rounds(20000) : 2000;
    (void)state;
    for (long seed = (long)test_seed_or(1); seed <= (long)test_seed_or((unsigned long)seeds); seed++) {
        now_ms = 0;
        esi_random_seed(&chance, (uint64_t)seed);
        story_begin(goes_wrong_again_and_again);
        story_check(es_run_simulated((uint64_t)seed, story_first, NULL, NULL, NULL), "simulated",
                    (unsigned long)seed);
    }
    print_message("%ld trees: %ld incidents, %ld starts failed, %ld roots gave up, %ld survived the storm\n",
                  seeds, incidents, failed_starts, given_up, storms_survived);
    assert_true(incidents > 2 * seeds && failed_starts > 0 && given_up > 0 && storms_survived > 0);
}

int main(void)
{
    be_quiet();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tree_does_what_the_model_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
