/* cluster.c - proves how a simulated cluster behaves: one clock, one order, and a network between the
 * machines. */
#include <engset/simulate.h>
#include <engset/port.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "case.h"
#include "rounds.h"
#include "quiet.h"

enum { MACHINES = 4, LOG_MAX = 4096, PORT = 7000, SEEDS = 20 };

/* What the machines have in common. */
struct world {
    int count;
    struct {
        int machine;
        int64_t ms;
    } log[LOG_MAX];
    int64_t received[MACHINES];
    int starts[MACHINES], answers;
    bool is_wrong;
};

static void note(struct world *w)
{
    w->log[w->count].machine = es_simulated_machine();
    w->log[w->count++].ms = es_now_ns() / 1000000;
}

static int run(void (*first)(void *), es_simulation how)
{
    return es_simulate_cluster(MACHINES, first, sizeof(struct world), &how);
}

static bool nothing_is_wrong(void *shared)
{
    return !((struct world *)shared)->is_wrong;
}

/* ---- clock and order ---- */

static int of_this_machine;

static void sleeps_and_notes(void *shared)
{
    struct world *w = shared;
    for (int i = 0; i < 10; i++) {
        es_sleep(10 * (es_simulated_machine() + 1));
        note(w);
        if (w->count > 1 && w->log[w->count - 1].ms < w->log[w->count - 2].ms)
            w->is_wrong = true;
        if (++of_this_machine != i + 1)
            w->is_wrong = true;
    }
    if (es_simulated_machine() == 0) {
        es_sleep(1000);
        if (w->count != 10 * MACHINES)
            w->is_wrong = true;
    }
}

TEST(test_the_machines_have_one_clock_and_their_own_variables)
{
    uint64_t traces[3];
    for (int i = 0; i < 3; i++)
        assert_int_equal(
            run(sleeps_and_notes,
                (es_simulation){.seed = i < 2 ? 5 : 6, .holds = nothing_is_wrong, .trace = &traces[i]}),
            0);
    assert_int_equal(traces[0], traces[1]);
    assert_int_not_equal(traces[0], traces[2]);
    assert_int_equal(of_this_machine, 0);
}

static void prints_twice(void *shared)
{
    int machine = es_simulated_machine();
    (void)shared;
    es_sleep(10 * (MACHINES - machine));
    printf("%d", machine);
    es_sleep(100);
    printf("%d", machine);
}

TEST(test_what_the_machines_print_is_in_the_order_of_the_clock)
{
    char printed[64];
    FILE *file = tmpfile();
    assert_non_null(file);
    fflush(stdout);
    int before = dup(STDOUT_FILENO);
    dup2(fileno(file), STDOUT_FILENO);
    int status = run(prints_twice, (es_simulation){.seed = 1});
    fflush(stdout);
    dup2(before, STDOUT_FILENO);
    close(before);
    rewind(file);
    printed[fread(printed, 1, sizeof printed - 1, file)] = '\0';
    fclose(file);
    assert_int_equal(status, 0);
    assert_string_equal(printed, "32103210");
}

/* ---- the network ---- */

static es_address address_of(int machine)
{
    char text[32];
    es_address address;
    snprintf(text, sizeof text, "10.0.0.%d:%d", machine + 1, PORT);
    if (es_address_parse(text, &address) != ES_OK)
        abort();
    return address;
}

/* Sends back what comes, in pieces. */
static void echoes(es_term listener)
{
    static char bytes[5000];
    int64_t n = 0, fd;
    es_get_int64(listener, &n);
    fd = es_accept((int)n, NULL, ES_INFINITY);
    es_spawn(echoes, n);
    while (fd >= 0 && (n = es_read((int)fd, bytes, sizeof bytes, ES_INFINITY)) > 0)
        if (es_write((int)fd, bytes, (size_t)n, ES_INFINITY) < 0)
            break;
}

static void serves(void)
{
    es_address here = address_of(es_simulated_machine());
    int64_t listener = es_listen(&here, NULL);
    es_spawn(echoes, listener);
    es_sleep(ES_INFINITY);
}

enum { BYTES = 300000 };

static void writes_all(es_term where)
{
    static char bytes[BYTES];
    int64_t fd = 0;
    es_get_int64(where, &fd);
    for (int i = 0; i < BYTES; i++)
        bytes[i] = (char)(i * 7 + i / 1000);
    es_write((int)fd, bytes, sizeof bytes, ES_INFINITY);
}

static void asks_each_server(void *shared)
{
    struct world *w = shared;
    if (es_simulated_machine() > 0) {
        serves();
        return;
    }
    es_sleep(10);
    for (int machine = 1; machine < MACHINES; machine++) {
        static char bytes[BYTES];
        es_address there = address_of(machine);
        int64_t fd = es_connect(&there, ES_INFINITY);
        es_spawn(writes_all, fd);
        w->received[machine] = es_read_exactly((int)fd, bytes, sizeof bytes, ES_INFINITY);
        for (int i = 0; i < BYTES; i++)
            if (bytes[i] != (char)(i * 7 + i / 1000))
                w->is_wrong = true;
        if (w->received[machine] != BYTES)
            w->is_wrong = true;
        es_close((int)fd);
    }
    es_address nowhere = address_of(1);
    ((struct sockaddr_in *)&nowhere.storage)->sin_port = 9;
    if (es_connect(&nowhere, ES_INFINITY) >= 0)
        w->is_wrong = true;
    w->answers = MACHINES - 1;
}

TEST(test_bytes_reach_another_machine_whole_and_in_order)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(SEEDS); seed++)
        assert_int_equal(run(asks_each_server,
                             (es_simulation){.seed = seed,
                                             .faults = ES_FAULTS_ORDER | ES_FAULT_DELAY | ES_FAULT_SHORT_IO,
                                             .holds = nothing_is_wrong}),
                         0);
}

/* ---- faults ---- */

/* What happened in all runs, in memory that the machines inherit. */
static struct {
    int starts, answers, attempts;
} * seen;

/* Sends one byte, and waits for the same byte. */
static bool is_answered(const es_address *there, char question)
{
    const int64_t until_ns = es_now_ns() + 5 * INT64_C(1000000000);
    char answer = 0;
    int64_t fd = es_connect(there, until_ns);
    if (fd < 0)
        return false;
    bool good = es_write((int)fd, &question, 1, until_ns) == 1 && es_read((int)fd, &answer, 1, until_ns) == 1;
    es_close((int)fd);
    return good && answer == question;
}

/* Asks each question until it is answered, over as many connections as it takes. */
static void asks_until_it_is_answered(void *shared)
{
    enum { QUESTIONS = 200 };
    struct world *w = shared;
    seen->starts++;
    if (es_simulated_machine() > 0) {
        serves();
        return;
    }
    for (int i = 0; i < QUESTIONS; i++) {
        es_address there = address_of(1 + i % (MACHINES - 1));
        for (seen->attempts++; !is_answered(&there, (char)i); seen->attempts++)
            es_sleep(100);
        seen->answers++;
    }
    w->answers = QUESTIONS;
}

TEST(test_a_client_outlives_partitions_and_power_cuts)
{
    seen = mmap(NULL, sizeof *seen, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(seen, MAP_FAILED);
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(SEEDS); seed++)
        assert_int_equal(run(asks_until_it_is_answered,
                             (es_simulation){.seed = seed,
                                             .faults = ES_FAULTS_CLUSTER | ES_FAULT_CUT | ES_FAULT_REFUSE,
                                             .faults_ms = 60000}),
                         0);
    assert_int_equal(seen->answers, SEEDS * 200);
    assert_true(seen->starts > SEEDS * MACHINES);
    assert_true(seen->attempts > seen->answers);
}

/* ---- failures ---- */

static void finds_a_fault(void *shared)
{
    es_sleep(10);
    if (es_simulated_machine() == 2)
        ((struct world *)shared)->is_wrong = true;
    es_sleep(ES_INFINITY);
}

static void crashes_the_machine(void *shared)
{
    (void)shared;
    es_sleep(10);
    if (es_simulated_machine() == 2)
        _exit(3);
    es_sleep(ES_INFINITY);
}

static void waits_for_ever(void *shared)
{
    (void)shared;
    es_sleep(es_simulated_machine());
    es_receive
        ;
}

TEST(test_a_failure_on_one_machine_is_one_of_the_cluster)
{
    assert_int_equal(run(finds_a_fault, (es_simulation){.holds = nothing_is_wrong}), 1);
    assert_int_equal(run(crashes_the_machine, (es_simulation){0}), 3);
    assert_int_equal(run(waits_for_ever, (es_simulation){0}), 1);
    assert_int_equal(es_simulate_cluster(17, waits_for_ever, 0, NULL), 70);
}

static void kills_the_machine(void *shared)
{
    (void)shared;
    es_sleep(10);
    if (es_simulated_machine() == 0)
        raise(SIGKILL);
    es_sleep(ES_INFINITY);
}

TEST(test_a_machine_that_a_signal_ends_gives_128_and_the_signals_number)
{
    assert_int_equal(run(kills_the_machine, (es_simulation){0}), 128 + SIGKILL);
}

/* ---- the end ---- */

static _Atomic bool is_held;

/* Runs in the thread that stops the node: the others have time to do too much. */
static void holds_the_thread(int signal)
{
    (void)signal;
    is_held = true;
    poll(NULL, 0, 50);
}

static void beats(void *unused)
{
    (void)unused;
    for (;;)
        es_sleep(1000);
}

static void hold_the_thread_that_stops(void)
{
    is_held = false;
    signal(SIGUSR1, holds_the_thread);
    syscall(SYS_tgkill, getpid(), getpid(), SIGUSR1);
    while (!is_held)
        sched_yield();
}

static void ends_with_a_slow_thread(void *shared)
{
    if (es_simulated_machine() > 0)
        beats(shared);
    if (es_pid_is_none(es_spawn(beats, NULL)))
        abort();
    es_sleep(10);
    hold_the_thread_that_stops();
}

TEST(test_the_clock_stands_until_the_processes_are_told_to_end)
{
    assert_int_equal(run(ends_with_a_slow_thread, (es_simulation){.settle_ms = 5000}), 0);
}

static void counts_its_turns(void *turns)
{
    for (;; ++*(int *)turns)
        es_yield();
}

static void ends_beside_a_busy_process(void *turns)
{
    if (es_pid_is_none(es_spawn(counts_its_turns, turns)))
        abort();
    es_sleep(10);
    hold_the_thread_that_stops();
    *(int *)turns = 0;
}

TEST(test_no_process_runs_until_the_processes_are_told_to_end)
{
    int turns = 0;
    assert_int_equal(es_run_simulated(1, ends_beside_a_busy_process, &turns, NULL, NULL), 0);
    assert_int_equal(turns, 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
