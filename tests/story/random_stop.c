/* random_stop.c - stops random trees of linked processes, tasks and servers at random moments, and checks the
 * order of their cleanup. Each child reads two blocks of its parent: an es_defer() function frees one, and a
 * destructor the other. ES_TEST_SEED repeats one tree. */
#include <engset.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>
#include "expect.h"
#include "quiet.h"

enum { MEMBERS = 16 };

enum kind { PLAIN, TASK, SERVER, KINDS };
enum activity { RECEIVES, HIBERNATES, CALLS, YIELDS, LOCKS, EXITS, RETURNS, ACTIVITIES };
enum stop { BY_RETURN, BY_SUPERVISOR, BY_SIGTERM };

struct member {
    struct member *parent;
    enum kind kind;
    enum activity activity;
    int *deferred_block, *owned_block;
    _Atomic(bool) is_borrowing, has_deferred, exits_itself;
    _Atomic(int) defer_count, destructor_count, terminate_count;
};

static struct member members[MEMBERS];
static enum stop stop;
static int yield_count, sleep_ms;
static bool is_supervised;
static es_pid deaf;
static es_mutex lock;
static _Atomic(int) kept_count; /* over all trees */

/* ---- cleanup ---- */

static bool member_may_leave_early(const struct member *m)
{
    return m->kind == SERVER || m->activity == EXITS || m->activity == RETURNS;
}

static void member_use_parent(const struct member *m)
{
    if (!m->parent)
        return;
    EXPECT_INT(m->parent->destructor_count, 0);
    EXPECT_INT(*m->parent->owned_block, 1);
    if (member_may_leave_early(m->parent))
        return;
    EXPECT_INT(m->parent->defer_count, 0);
    EXPECT_INT(*m->parent->deferred_block, 1);
}

static void expect_no_borrower(const struct member *parent)
{
    for (const struct member *m = members; m < members + MEMBERS; m++) {
        if (m->parent == parent)
            EXPECT(!m->is_borrowing);
    }
}

/* The argument is a local variable, so the frame must be intact. */
static void member_defer(struct member **local)
{
    struct member *m = *local;
    EXPECT_INT(++m->defer_count, 1);
    EXPECT_INT(m->destructor_count, 0);
    if (!m->exits_itself) {
        expect_no_borrower(m);
        kept_count++;
    }
    es_yield();
    member_use_parent(m);
    free(m->deferred_block);
    m->deferred_block = NULL;
}

static void member_destroy(void *member)
{
    struct member *m = member;
    EXPECT_INT(++m->destructor_count, 1);
    expect_no_borrower(m);
    member_use_parent(m);
    free(m->owned_block);
    m->owned_block = NULL;
    m->is_borrowing = false;
}

/* ---- the members ---- */

static void member_start(struct member *m);

static struct member *member_begin(es_term args)
{
    int index = 0;
    struct member *m = es_match(args, &index) ? &members[index] : members;
    es_must(es_own(m, member_destroy));
    m->is_borrowing = true;
    return m;
}

static void member_start_children(const struct member *parent)
{
    for (struct member *m = members; m < members + MEMBERS; m++) {
        if (m->parent == parent)
            member_start(m);
    }
}

static void locks_briefly(void)
{
    const es_err error = es_mutex_lock(&lock);
    EXPECT(error == ES_OK || error == ES_ECLOSED);
    es_defer(es_mutex_unlock, &lock);
    es_sleep(1);
}

static void member_main(es_term args)
{
    struct member *m = member_begin(args);
    es_defer(member_defer, &m);
    m->has_deferred = true;
    member_start_children(m);
    for (;;) {
        member_use_parent(m);
        switch (m->activity) {
        case HIBERNATES:
            es_hibernate();
            waits();
            break;
        case CALLS:
            (void)!es_try_ask(deaf, go, ES_INFINITY, ES_ANY);
            waits();
            break;
        case YIELDS:
            for (int i = 0; i < 20; i++)
                es_yield();
            es_sleep(1);
            break;
        case LOCKS:
            locks_briefly();
            break;
        case EXITS:
            es_sleep(2);
            m->exits_itself = true;
            es_exit(es_am_shutdown);
        case RETURNS:
            es_sleep(1);
            m->exits_itself = true;
            return;
        default:
            waits();
        }
    }
}

static es_term task_main(es_term args)
{
    member_main(args);
    return es_none();
}

typedef struct member *member_state;

static es_answer server_init(member_state *self, es_term args)
{
    *self = member_begin(args);
    member_start_children(*self);
    return es_ok();
}

static void server_terminate(member_state *self, es_term reason)
{
    (void)reason;
    EXPECT_INT(++(*self)->terminate_count, 1);
    es_yield();
    member_use_parent(*self);
}
ES_SERVER(member_server, member_state, .init = server_init, .terminate = server_terminate);
ES_SUPERVISOR(top, ES_CHILDREN({.id = "member", ES_START(member_server), .restart = ES_TEMPORARY}));
ES_ATOMS(member);

/* A start fails when the node stops. */
static void member_start(struct member *m)
{
    const int index = (int)(m - members);
    if (m->kind == PLAIN)
        es_spawn_link(member_main, index);
    else if (m->kind == TASK)
        es_task_async(task_main, index);
    else
        es_start_link(&member_server, index);
}

static void first_main(void *unused)
{
    (void)unused;
    es_pid supervisor = ES_NO_PID;
    es_trap_exit(true);
    deaf = es_spawn(waits);
    if (is_supervised)
        supervisor = es_start_link(&top, 0);
    else
        member_start(members);
    es_sleep(sleep_ms);
    for (int i = 0; i < yield_count; i++)
        es_yield();
    story_notes.is_told = true;
    if (stop == BY_SUPERVISOR)
        (void)!es_terminate_child(supervisor, member); /* it may have exited */
    if (stop != BY_SIGTERM)
        return;
    es_trap_exit(false);
    kill(getpid(), SIGTERM);
    waits();
}

/* ---- the trees ---- */

static int *block_new(void)
{
    int *block = malloc(sizeof *block);
    assert_non_null(block);
    *block = 1;
    return block;
}

static int draw(unsigned *state, int count)
{
    return rand_r(state) / 16 % count;
}

static void tree_plan(unsigned seed, enum stop how)
{
    stop = how;
    is_supervised = how == BY_SUPERVISOR || draw(&seed, 2);
    yield_count = draw(&seed, 40);
    sleep_ms = draw(&seed, 4);
    lock = (es_mutex)ES_MUTEX_INIT;
    memset(members, 0, sizeof members);
    for (int i = 0; i < MEMBERS; i++) {
        struct member *m = &members[i];
        m->parent = i > 0 ? &members[draw(&seed, i)] : NULL;
        m->kind = (enum kind)draw(&seed, KINDS);
        m->activity = (enum activity)draw(&seed, ACTIVITIES);
        if (m->activity == EXITS && draw(&seed, 4) > 0) /* it takes the whole tree along */
            m->activity = RECEIVES;
        if (m->parent && m->parent->activity == RETURNS) /* other children would outlive what they borrow */
            m->kind = TASK;
        if (!m->parent && is_supervised)
            m->kind = SERVER;
        m->deferred_block = block_new();
        m->owned_block = block_new();
    }
}

/* On real threads a stall of one second may cut a function off, so only a simulated world must run them
 * all. */
static void tree_run(unsigned seed, enum stop how, bool is_simulated)
{
    be_quiet();
    tree_plan(seed, how);
    story_begin(NULL);
    const int status = is_simulated ? es_run_simulated(seed, first_main, NULL, NULL, NULL)
                                    : es_run(first_main, NULL, &(es_options){.schedulers = 2});
    for (struct member *m = members; m < members + MEMBERS; m++) {
        if (is_simulated) {
            EXPECT_INT(m->defer_count, m->has_deferred);
            EXPECT(!m->is_borrowing);
        }
        free(m->deferred_block);
        free(m->owned_block);
    }
    story_check(status, is_simulated ? "simulated" : "real node", seed);
}

static void trees_run(enum stop how, bool is_simulated, long count)
{
    kept_count = 0;
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or((unsigned long)count); seed++)
        tree_run((unsigned)seed, how, is_simulated);
    assert_true(kept_count > 0 || test_seed_or(0));
}

CASE(trees_in_simulated_worlds_run_all_their_cleanup_in_order, 1, "")
{
    const long count = ESI_TSAN ? 10 : 50 + rounds(5000);
    trees_run(BY_RETURN, true, count);
    trees_run(BY_SUPERVISOR, true, count);
}

CASE(trees_on_real_threads_clean_up_in_order, 1, "")
{
    const long count = 10 + rounds(1000);
    trees_run(BY_RETURN, false, count);
    trees_run(BY_SUPERVISOR, false, count);
    trees_run(BY_SIGTERM, false, count);
}
