/* failover_steps.c - leads a service on three nodes through moves, failed moves and kills, step by step.
 * Machine 0 has the test, and is not in the list. */
#include "case.h"
#include "cluster/service/number_file.h"
#include "joined.h"
#include "proc/process/kin.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(agent, start, suspend, resume, status, drain, broken, problem, failed_moves, moves, voters, holders,
         starting_ms, number_folder, break_disk, mend_disk, hang);
ES_ATOM(shop_name, "shop");
ES_ATOM(process, "service/shop");
ES_ATOM(guard, "service/shop/guard");

enum { A = 1, B, C, MACHINES, LEASE_MS = 2000, PATIENCE_MS = 20000, SLOW_MS = 1000 };
enum manner { GOOD, FAILS, HANGS, IS_SLOW };
enum victim { SERVICE, GUARD, PARENT, VICTIMS };
enum phase { IDLE, CLAIMING, STARTING, RUNNING, STOPPING, OFFERING, PHASES };

static struct world {
    enum manner manner[MACHINES];
    int processes[MACHINES], inits[MACHINES]; /* of copies */
    int holder;                               /* whose copy has started, and has not begun to stop */
    int64_t count;                            /* the state: how many copies in a row have had it */
    int drops;                                /* lines of the log */
    bool is_broken;
} * w;

/* Each machine inherits these. */
static void (*steps)(void);
static bool has_folder;
static enum victim victim;
static enum phase phase;

#define CHECK_INT(got, expected) check_int((got), (expected), #got, __LINE__)
#define CHECK(condition)         CHECK_INT(!!(condition), true)
static void check_int(long long got, long long expected, const char *what, int line)
{
    if (got == expected)
        return;
    fprintf(stderr, "line %d: %s is %lld, expected %lld\n", line, what, got, expected);
    w->is_broken = true;
}

#define AWAIT(condition)                                                                  \
    do {                                                                                  \
        for (int waited_ms = 0; waited_ms < PATIENCE_MS && !(condition); waited_ms += 50) \
            es_sleep(50);                                                                 \
        CHECK(condition);                                                                 \
    } while (0)

/* ---- the copy ---- */

static void uncount(void *counter)
{
    --*(int *)counter;
    if (w->holder == es_simulated_machine())
        w->holder = 0;
}

static void count_process(void)
{
    int *counter = &w->processes[es_simulated_machine()];
    es_trap_exit(true);
    CHECK_INT(es_own(counter, uncount), ES_OK);
    ++*counter;
}

/* No link ends it. */
static void helper_main(void)
{
    count_process();
    es_sleep(ES_INFINITY);
}

static es_answer store_init(int64_t *count, es_term args)
{
    const int me = es_simulated_machine();
    es_term state;
    (void)args;
    CHECK_INT(w->processes[A] + w->processes[B] + w->processes[C], 0);
    count_process();
    es_spawn(helper_main);
    w->inits[me]++;
    if (es_service_take_state("shop", &state) == ES_OK)
        es_get_int64(state, count);
    CHECK(es_service_take_state("shop", &state) != ES_OK);
    if (w->manner[me] == FAILS)
        return es_stop(broken);
    if (w->manner[me] != GOOD)
        es_sleep(w->manner[me] == HANGS ? ES_INFINITY : SLOW_MS);
    w->count = ++*count;
    w->holder = me;
    return es_ok();
}

static es_answer store_cast(int64_t *count, es_term message)
{
    (void)count, (void)message;
    es_sleep(ES_INFINITY);
    return es_noreply();
}

static void store_terminate(int64_t *count, es_term reason)
{
    (void)reason;
    w->holder = 0;
    if (w->manner[es_simulated_machine()] == IS_SLOW)
        es_sleep(SLOW_MS);
    if (es_service_is_moving("shop"))
        es_service_hand_over("shop", *count);
}
ES_SERVER(store_server, int64_t, .init = store_init, .cast = store_cast, .terminate = store_terminate);

static es_answer second_init(int *self, es_term args)
{
    (void)self, (void)args;
    return es_simulated_machine() == A ? es_stop(broken) : es_ok();
}
ES_SERVER(second_server, int, .init = second_init);
ES_SUPERVISOR(pair, ES_CHILDREN({.id = "store", ES_START(store_server)},
                                {.id = "second", ES_START(second_server)}));

#define SHOP                                      \
    .lease_ms = LEASE_MS, .settings = "settings", \
    .nodes = ES_NODES("n1@10.0.0.2", "n2@10.0.0.3", "n3@10.0.0.4")
ES_SERVICE(plain, SHOP, ES_START(store_server));
ES_SERVICE(tree, SHOP, ES_START(pair));
ES_SERVICE(careful, SHOP, ES_START(store_server, .name = "hang"), .start_timeout_ms = 15 * LEASE_MS,
           .heartbeat_ms = 500);
ES_APPLICATION(settings, .env = "#{}");

/* ---- on each node ---- */

/* One of those services, under the name "shop". */
static es_behaviour shop;

static void shop_main(es_term args)
{
    esi_service_main(&shop, args);
}

static es_pid victim_find(void)
{
    const es_pid its_guard = es_whereis(guard);
    struct esi_kin kin;
    if (victim != PARENT)
        return victim == GUARD ? its_guard : es_whereis(process);
    for (uint64_t index = 0; esi_kin_next(&index, &kin);)
        if (kin.parent == its_guard.id)
            return kin.pid;
    return ES_NO_PID;
}

static void agent_do(es_term command)
{
    if (es_is(command, start)) {
        CHECK(!es_pid_is_none(es_start_link(&shop, 0)));
    } else if (es_is(command, es_am_stop)) {
        CHECK_INT(es_stop_process(process, es_am_shutdown, ES_INFINITY), ES_OK);
    } else if (es_is(command, es_am_kill)) {
        CHECK(es_is_alive(victim_find()));
        es_send_exit(victim_find(), es_am_kill);
    } else if (es_is(command, suspend)) {
        es_sys_suspend(process);
    } else if (es_is(command, resume)) {
        es_sys_resume(process);
    } else if (es_is(command, break_disk)) {
        CHECK_INT(es_file_remove("/tmp/numbers/shop.number"), ES_OK);
        CHECK_INT(es_file_remove("/tmp/numbers"), ES_OK);
    } else if (es_is(command, mend_disk)) {
        CHECK_INT(es_file_make_directory("/tmp/numbers", 0700), ES_OK);
    }
}

static void count_drops(int level, const char *line, size_t length)
{
    (void)level, (void)length;
    w->drops += strstr(line, "the state was dropped") != NULL;
    if (test_seed_or(0))
        fprintf(stderr, "machine %d: %s\n", es_simulated_machine(), line);
}

/* It restarts a service that has failed. */
static void agent_main(void)
{
    es_term from, term;
    es_trap_exit(true);
    CHECK_INT(es_register(agent, es_self()), ES_OK);
    esi_log_set_sink(count_drops);
    if (has_folder) {
        agent_do(es_lend(mend_disk));
        es_application_set_env("settings", number_folder, "/tmp/numbers");
    }
    for (;;)
        es_receive {
            es_case_call(from, &term) {
                agent_do(term);
                es_reply_to(from, es_am_ok);
            }
            es_case_when(ES_TUPLE(es_am_EXIT, ES_ANY, &term), !es_is(term, es_am_shutdown))
                agent_do(es_lend(start));
        }
}

/* ---- on machine 0 ---- */

static void command(int machine, es_atom what)
{
    es_drop(es_call(ES_AT(agent, node_of(machine)), what, PATIENCE_MS));
}

#define ANSWERS(machine, request, pattern) \
    es_match(es_call(ES_AT(process, node_of(machine)), request, PATIENCE_MS), ES_TUPLE(es_am_ok, pattern))
#define STATUS_HAS(machine, ...) ANSWERS(machine, status, ES_MAP(__VA_ARGS__))

static bool set_drained(int machine, bool is_drained)
{
    return ANSWERS(machine, ES_TUPLE(drain, is_drained), es_am_ok);
}

static bool has_problem(int machine, const char *part)
{
    es_bin text;
    return STATUS_HAS(machine, problem, &text) && memmem(text.data, text.size, part, strlen(part));
}

/* The steps begin when B is the holder, and A has just started. */
static void machine_main(void *shared)
{
    w = shared;
    join();
    if (es_simulated_machine() != 0)
        agent_main();
    es_sleep(1000);
    command(B, start);
    command(C, start);
    AWAIT(w->holder == B);
    command(A, start);
    steps();
    if (w->is_broken)
        es_exit(broken);
}

static bool holds(void *shared)
{
    return !((struct world *)shared)->is_broken;
}

static int play_seed(const es_behaviour *service, void (*body)(void), unsigned long seed)
{
    const es_simulation how = {.seed = seed, .holds = holds, .settle_ms = ES_INFINITY};
    shop = (es_behaviour){"shop", shop_main, 0, service->calls, {0}};
    steps = body;
    return es_simulate_cluster(MACHINES, machine_main, sizeof *w, &how);
}

static int play(const es_behaviour *service, void (*body)(void))
{
    return play_seed(service, body, test_seed_or(1));
}

#define STEPS(name, service, with_folder)                    \
    static void name##_steps(void);                          \
    TEST(name)                                               \
    {                                                        \
        has_folder = with_folder;                            \
        assert_int_equal(play(&(service), name##_steps), 0); \
    }                                                        \
    static void name##_steps(void)

/* The moves come after 1.5, 4.5, 10.5 and 22.5 leases. */
static void first_node_fails_thrice(void)
{
    w->manner[A] = FAILS;
    es_sleep(20 * LEASE_MS);
    CHECK_INT(w->inits[A], 3);
    CHECK_INT(w->holder, B);
    CHECK(STATUS_HAS(B, failed_moves, 3));
    CHECK(has_problem(B, "the move to n1@10.0.0.2 has failed"));
    w->manner[A] = GOOD;
    AWAIT(w->holder == A);
    CHECK_INT(w->count, 5);
    CHECK_INT(w->drops, 0);
}

TEST(a_node_whose_copy_cannot_start_returns_the_state_and_is_tried_less_often)
{
    has_folder = false;
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or((unsigned long)rounds(200)); seed++)
        assert_int_equal(play_seed(&plain, first_node_fails_thrice, seed), 0);
}

STEPS(a_state_with_which_a_part_of_a_tree_has_run_is_dropped, tree, false)
{
    AWAIT(w->inits[B] == 2 && w->holder == B);
    CHECK_INT(w->count, 1);
    AWAIT(w->drops == 2);
}

STEPS(a_copy_that_hangs_in_init_loses_the_lease, careful, false)
{
    w->manner[A] = HANGS;
    es_sleep(15 * LEASE_MS);
    CHECK(!STATUS_HAS(A, starting_ms, 0));
    AWAIT(w->holder == B);
    CHECK(STATUS_HAS(B, failed_moves, 1, starting_ms, 0));
}

STEPS(a_copy_that_hangs_in_a_callback_loses_the_lease, careful, false)
{
    es_sleep(5 * LEASE_MS);
    CHECK_INT(w->inits[B], 1);
    es_cast(ES_AT(hang, node_of(A)), hang);
    AWAIT(w->holder == B);
    CHECK_INT(w->count, 1);
}

STEPS(a_state_that_is_not_confirmed_in_time_stays_with_the_holder, plain, false)
{
    w->manner[B] = IS_SLOW;
    AWAIT(!w->holder);
    command(A, suspend);
    AWAIT(w->holder == B);
    CHECK(has_problem(B, ".hand_over_ms"));
    command(A, resume);
    AWAIT(w->holder == A);
    CHECK_INT(w->count, 3);
}

/* The last successor needs the vote of the node that stops. */
STEPS(the_state_survives_each_stop, plain, false)
{
    AWAIT(w->holder == A);
    command(A, es_am_stop);
    AWAIT(w->holder == B);
    CHECK(STATUS_HAS(B, failed_moves, 0));
    command(B, es_am_stop);
    AWAIT(w->holder == C);
    CHECK_INT(w->count, 4);
}

STEPS(a_drained_node_votes_and_holds_nothing, plain, false)
{
    AWAIT(w->holder == A);
    CHECK(set_drained(A, true));
    AWAIT(w->holder == B);
    CHECK(set_drained(B, true));
    es_sleep(5 * LEASE_MS);
    CHECK(!set_drained(C, true));
    CHECK(STATUS_HAS(B, holders, ES_LIST(ES_TUPLE(node_of(C), 1)), moves, 3, problem, es_am_undefined));
    CHECK(STATUS_HAS(C, voters, ES_LIST(node_of(A), node_of(B), node_of(C))));
    CHECK(set_drained(A, false));
    AWAIT(w->holder == A);
    CHECK_INT(w->count, 5);
}

STEPS(a_standby_whose_disk_fails_takes_over_and_then_abstains_until_it_is_mended, plain, true)
{
    AWAIT(w->holder == A);
    es_sleep(LEASE_MS);
    command(B, break_disk);
    command(A, es_am_stop);
    AWAIT(w->holder == B);
    command(A, start); /* from its file, so the next number is above that of B's */
    AWAIT(has_problem(B, "cannot be stored, so this node votes for no new holder"));
    AWAIT(STATUS_HAS(C, voters, ES_LIST(node_of(A), node_of(C))));
    command(B, mend_disk);
    AWAIT(STATUS_HAS(B, voters, ES_LIST(node_of(A), node_of(B), node_of(C)), problem, es_am_undefined));
}

/* B moves the service to A. Returns the machine that is in `phase` then. */
static int reach_phase(void)
{
    w->manner[A] = w->manner[B] = IS_SLOW;
    if (phase == IDLE || phase == RUNNING)
        return phase == IDLE ? C : B;
    AWAIT(!w->holder);
    if (phase == STOPPING)
        return B;
    if (phase == STARTING) {
        AWAIT(w->inits[A]);
        return A;
    }
    command(A, suspend);
    AWAIT(!w->processes[B]);
    if (phase == OFFERING)
        return B;
    const int turns[][2] = {{B, A}, {A, B}, {B, A}}; /* A confirms, B releases, A claims */
    command(C, suspend);
    for (int i = 0; i < 3; i++) {
        command(turns[i][0], suspend);
        command(turns[i][1], resume);
        es_sleep(50);
    }
    CHECK_INT(w->inits[A], 0);
    return A;
}

static void kill_steps(void)
{
    const int machine = reach_phase();
    command(machine, es_am_kill);
    es_sleep(100);
    CHECK_INT(w->processes[machine], 0);
    for (int other = A; other <= C; other++)
        if (other != machine)
            command(other, resume);
    AWAIT(w->holder == A);
}

TEST(a_kill_in_any_phase_ends_the_copy_before_the_next_begins)
{
    has_folder = false;
    for (phase = IDLE; phase < PHASES; phase++) {
        const bool has_copy = phase >= STARTING && phase <= STOPPING;
        for (victim = SERVICE; victim < (has_copy ? VICTIMS : GUARD); victim++)
            if (play(&plain, kill_steps) != 0)
                fail_msg("phase %d, victim %d", phase, victim);
    }
}

static void writes_a_number_twice(void *shared)
{
    int64_t number = 0;
    w = shared;
    CHECK_INT(esi_number_file_write("/tmp/n", 9), ES_OK);
    es_sleep(2000);
    CHECK_INT(esi_number_file_write("/tmp/n", 10), ES_OK);
    CHECK_INT(esi_number_file_read("/tmp/n", &number), ES_OK);
    CHECK_INT(number, 10);
}

TEST(a_file_that_cannot_be_replaced_is_overwritten)
{
    static struct world world;
    const es_simulation how = {.faults = ES_FAULT_DISK, .faults_from_ms = 1000};
    assert_int_equal(setenv("ES_SIM_STRIKES", "disk@1", 1), 0);
    const int result = es_simulate(writes_a_number_twice, &world, &how);
    assert_int_equal(unsetenv("ES_SIM_STRIKES"), 0);
    assert_int_equal(result, 0);
    assert_false(world.is_broken);
}

STEPS(the_first_node_undoes_its_drain_when_no_other_is_left, plain, false)
{
    AWAIT(w->holder == A);
    CHECK(set_drained(B, true));
    CHECK(set_drained(C, true));
    es_sleep(LEASE_MS); /* A learns that it has no successor */
    command(A, es_am_stop);
    AWAIT(w->holder == B);
    CHECK(!set_drained(B, true));
}

STEPS(a_holder_that_loses_its_global_name_registers_it_again, plain, false)
{
    AWAIT(w->holder == A);
    es_sleep(LEASE_MS);
    const es_pid copy = es_global_whereis(shop_name);
    CHECK(!es_pid_is_none(copy));
    CHECK_INT(es_global_unregister(shop_name), ES_OK);
    AWAIT(es_pid_equal(es_global_whereis(shop_name), copy));
}

int main(void)
{
    if (!test_seed_or(0))
        be_quiet();
    return run_all_tests(NULL, NULL);
}
