/* full.c - supervisors when the process table is full, or when there is no memory. No tree ends for that,
 * and a missing child is started when there is room. */
#include <engset.h>
#include "story.h"
#include "quiet.h"
#include "proc/process/table.h"
#include "real_node.h"

ES_ATOMS(boss, up, none, a, b, inner);

enum { LIMIT = 100, RESERVE_MOST = 100 };

typedef struct {
    es_atom name;
} worker;

static es_answer worker_init(worker *self, es_term args)
{
    (void)es_get_atom(args, &self->name);
    (void)es_send(boss, ES_TUPLE(up, self->name));
    return es_ok();
}
ES_SERVER(worker_server, worker, .init = worker_init);

#define CHILD(name_)                                          \
    {                                                         \
        .id = #name_, ES_START(worker_server, .args = #name_) \
    }
/* Each of these supervisors allows one restart in 5 s. */
ES_SUPERVISOR(inner_sup, .strategy = ES_ONE_FOR_ALL, ES_CHILDREN(CHILD(a), CHILD(b)));
ES_SUPERVISOR(outer_sup, ES_CHILDREN({.id = "inner", ES_START(inner_sup), .type = ES_CHILD_SUPERVISOR}));
ES_SUPERVISOR(crowd_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN({ES_START(worker_server)}));

static void begin(void)
{
    es_trap_exit(true);
    EXPECT(es_register(boss, es_self()) == ES_OK);
}

static bool comes_up(es_atom name)
{
    return got(ES_TUPLE(up, name));
}

/* The child's pid, or the atom in its place. Both fit into the term itself, and stay valid without the
 * list. */
static es_term child_of(es_pid sup, es_atom id)
{
    es_term list = es_none(), rest, head, pid = es_none();
    EXPECT(es_which_children(sup, &list) == ES_OK);
    for (rest = list; es_match(rest, ES_CONS(&head, &rest));)
        if (es_match(head, ES_TUPLE(id, &pid, ES_ANY, ES_ANY)))
            break;
    es_drop(list);
    return pid;
}

static es_pid pid_of(es_pid sup, es_atom id)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_get_pid(child_of(sup, id), &pid));
    return pid;
}

/* ------------------------------------------------------------ processes that fill the table */

static es_pid others[LIMIT + RESERVE_MOST];
static int other_count;

/* Takes all places of the table. `all`: those of the reserve, too. */
static void take_places(bool all)
{
    esi_reserve_use(all);
    while (!es_pid_is_none(others[other_count] = es_spawn(waits)))
        other_count++;
    esi_reserve_use(false);
    EXPECT(es_last_error() == ES_ELIMIT && node_info().processes >= LIMIT);
}

static void free_places(int count)
{
    while (count-- > 0) {
        es_pid pid = others[--other_count];
        es_send_exit(pid, es_am_kill);
        wait_for_end(pid);
    }
}

/* Ends `pid`, and waits until `count` processes have ended by that. Other processes take their places
 * before the supervisor `sup` handles the exit. */
static void lose_places(es_pid sup, es_pid pid, int count, bool all)
{
    int64_t before = node_info().processes;
    EXPECT(es_suspend(sup) == ES_OK);
    es_send_exit(pid, es_am_kill);
    while (node_info().processes > before - count)
        es_sleep(1);
    take_places(all);
    EXPECT(es_resume(sup) == ES_OK);
}

static void play_with_limit(void (*body)(void))
{
    const es_options options = {.schedulers = 2, .process_limit = LIMIT};
    other_count = 0;
    play_with(body, &options);
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or(10); seed++) {
        other_count = 0;
        story_begin(body);
        story_check(es_run_simulated(seed, story_first, NULL, &options, NULL), "simulated", seed);
    }
}
#define FULL_STORY(name) STORY_WITH(name, 1, "", play_with_limit)

/* ------------------------------------------------------------ no free place */

static es_pid tree(es_pid *outer)
{
    begin();
    *outer = es_start_link(&outer_sup, none);
    EXPECT(comes_up(a) && comes_up(b));
    return pid_of(*outer, inner);
}

FULL_STORY(children_come_back_though_others_took_their_places)
{
    es_pid outer, sup = tree(&outer);
    lose_places(sup, pid_of(sup, a), 1, false);
    EXPECT(comes_up(a) && comes_up(b));
    EXPECT(es_pid_equal(pid_of(outer, inner), sup) && node_info().processes == LIMIT + 1);
    EXPECT(es_pid_is_none(es_spawn(waits)) && es_last_error() == ES_ELIMIT);
}

FULL_STORY(a_new_child_gets_no_place_of_the_reserve)
{
    es_pid pid = ES_NO_PID;
    begin();
    es_pid crowd = es_start_link(&crowd_sup, none);
    EXPECT(es_start_child(crowd, a, &pid, NULL) == ES_OK && comes_up(a));
    take_places(false);
    EXPECT(es_start_child(crowd, b, NULL, NULL) == ES_ELIMIT && node_info().processes == LIMIT);
    lose_places(crowd, pid, 1, false);
    EXPECT(comes_up(a) && node_info().processes == LIMIT + 1);
}

FULL_STORY(a_round_of_restarts_goes_on_when_there_is_a_place)
{
    es_pid outer, sup = tree(&outer);
    lose_places(sup, pid_of(sup, a), 1, true);
    EXPECT(comes_up(a)); /* in the place of b, which the supervisor stopped for the restart */
    es_pid first = pid_of(sup, a);
    es_sleep(300);
    EXPECT(es_is(child_of(sup, b), es_am_restarting));
    free_places(1);
    EXPECT(comes_up(b) && is_quiet());
    EXPECT(es_pid_equal(pid_of(sup, a), first) && es_pid_equal(pid_of(outer, inner), sup));
}

FULL_STORY(a_branch_that_finds_places_for_a_part_of_it_comes_back_later)
{
    es_pid outer, sup = tree(&outer);
    lose_places(outer, sup, 3, true);
    es_sleep(100);
    free_places(1); /* for the supervisor, not for its children */
    es_sleep(100);
    EXPECT(is_quiet() && es_is(child_of(outer, inner), es_am_restarting));
    free_places(2);
    EXPECT(comes_up(b) && es_is_alive(pid_of(outer, inner)));
}

ES_POOL(two_pool, .worker = &worker_server, .args = "a", .size = 2);

FULL_STORY(a_worker_of_a_pool_comes_back_though_another_took_its_place)
{
    es_pid worker = ES_NO_PID;
    begin();
    es_pid pool = es_start_link(&two_pool, none);
    EXPECT(comes_up(a) && comes_up(a));
    EXPECT(es_pool_take(pool, 5000, &worker) == ES_OK);
    lose_places(pool, worker, 1, false);
    EXPECT(comes_up(a) && es_is_alive(pool) && node_info().processes == LIMIT + 1);
}

ES_POOL(growing_pool, .worker = &worker_server, .args = "a", .size = 1, .most = 2, .queue_limit = 1);

FULL_STORY(a_pool_that_cannot_grow_is_busy)
{
    es_pid first = ES_NO_PID, second = ES_NO_PID;
    begin();
    es_pid pool = es_start_link(&growing_pool, none);
    EXPECT(comes_up(a));
    take_places(false);
    EXPECT(es_pool_take(pool, 5000, &first) == ES_OK && es_pool_take(pool, 50, &second) == ES_ETIMEOUT);
    free_places(1);
    EXPECT(es_pool_take(pool, 5000, &second) == ES_OK && comes_up(a));
}

/* Keeps its place for the time of many tries of a pool. */
static void ends_a_while_after_it_is_told(void)
{
    EXPECT(got(go));
    es_sleep(50);
}

FULL_STORY(a_pool_tries_to_grow_for_as_long_as_a_user_waits)
{
    es_pid first = ES_NO_PID, second = ES_NO_PID;
    begin();
    es_pid pool = es_start_link(&growing_pool, none), leaver = es_spawn(ends_a_while_after_it_is_told);
    EXPECT(comes_up(a) && es_pool_take(pool, 5000, &first) == ES_OK);
    take_places(false);
    es_send(leaver, go);
    EXPECT(es_pool_take(pool, 10000, &second) == ES_OK && comes_up(a));
}

/* es_try_call() uses a process of its own. */
CASE(a_thread_may_call_though_the_table_is_full, 1, "")
{
    es_term answer = es_none();
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1, .process_limit = LIMIT}), ES_OK);
    es_pid server = es_spawn(waits);
    while (!es_pid_is_none(es_spawn(waits))) {
    }
    assert_int_equal(es_last_error(), ES_ELIMIT);
    assert_int_equal(es_try_call(server, none, 1, &answer), ES_ETIMEOUT);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
}

/* ------------------------------------------------------------ no memory */

static _Atomic(int) tries_without_memory;

static es_err finds_memory_later(es_term args, es_started *out)
{
    if (atomic_load(&tries_without_memory) > 0) {
        atomic_fetch_sub(&tries_without_memory, 1);
        return ES_ENOMEM;
    }
    return es_try_start(ES_WITH(.link = true), &worker_server, args, &out->pid, NULL);
}
ES_SUPERVISOR(poor_sup, ES_CHILDREN({.id = "a", .start = finds_memory_later, .args = "a"}));

SIMULATED_STORY(a_child_comes_back_though_there_was_no_memory_for_it, "")
{
    begin();
    atomic_store(&tries_without_memory, 0);
    es_pid sup = es_start_link(&poor_sup, none);
    EXPECT(comes_up(a));
    atomic_store(&tries_without_memory, 50);
    int64_t begun_ns = es_now_ns();
    es_send_exit(pid_of(sup, a), es_am_kill);
    EXPECT(comes_up(a) && es_is_alive(sup));
    EXPECT(es_now_ns() - begun_ns == 50 * INT64_C(1000000));
}

int main(void)
{
    if (!getenv("LOUD"))
        be_quiet();
    return run_all_tests(NULL, NULL);
}
