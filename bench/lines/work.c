/* lines/work.c - how many cache lines does one operation move between cores? scripts/moved-lines asks.
 *
 *     moved-lines --list                   the operations, one a line
 *     moved-lines NAME SCHEDULERS each     each scheduler begins with a copy of the work
 *     moved-lines NAME SCHEDULERS one      there is one copy, and the other schedulers are idle
 *
 * Prints the number of operations, and then the moves: caches_print(). The copies share nothing but the node.
 * Only the public interface is used, so that the library of an earlier commit can be counted too. */
#include <engset.h>
#include <limits.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "machine.h"

ES_ATOMS(ping, pong, add, item, done, late);

/* One copy alone does ALONE_TIMES as many operations: the schedulers need time to place its processes. */
enum { ALONE_TIMES = 20, SENDERS = 8, WATCHED = 100, WARM_UP = 200 };
/* With its source the pipeline has eight processes, so that the two larger machines both have a core for each. */
enum { STAGES = 7, UNDER_WAY = 64, STAGE_NS = 10000 };

static int schedulers, copies;
static int64_t operations; /* of one copy */

static void work_expect(bool is_so)
{
    if (!is_so)
        machine_fail("an operation has a wrong result");
}

/* Stops the core until all copies have come here. A wait of the process would let its scheduler steal from the
 * other copies. True: the caller is the last. */
static __attribute__((no_sanitize("thread"))) bool work_meet(void)
{
    static int arrived;
    if (++arrived < copies) {
        machine_sleep(&arrived, MACHINE_NEVER);
        return false;
    }
    arrived = 0;
    machine_wake(&arrived, INT_MAX);
    return true;
}

/* What follows is counted. */
static void work_begin(void)
{
    if (work_meet())
        caches_begin();
}

static int64_t work_next(int64_t i)
{
    if (i == -1)
        work_begin();
    return i + 1;
}

/* The loop over the operations of a copy. Those below 0 fill the caches and are not counted. */
#define REPEAT(i) for (int64_t i = -WARM_UP; i < operations; i = work_next(i))

/* ---- messages ---- */

static void answers_pings(void)
{
    es_pid from;
    for (;;)
        es_receive
            es_case(ES_TUPLE(ping, &from))
                es_send(from, pong);
}

static void wait_for(es_atom word)
{
    es_receive
        es_case(word) {
        }
}

static void pingpong(void)
{
    es_pid partner = es_spawn_link(answers_pings);
    REPEAT(i)
    {
        es_send(partner, ES_TUPLE(ping, es_self()));
        wait_for(pong);
    }
}

static void by_name(void)
{
    static _Atomic int names;
    char text[20];
    es_atom name;
    int length = snprintf(text, sizeof text, "partner%d", names++);
    work_expect(es_atom_make(text, (size_t)length, &name) == ES_OK);
    work_expect(es_register(name, es_spawn_link(answers_pings)) == ES_OK);
    REPEAT(i)
    {
        es_send(name, ES_TUPLE(ping, es_self()));
        wait_for(pong);
    }
}

/* Its block is larger than those of the pools, and its binary is shared. */
static void large_message(void)
{
    static const char bytes[64], long_bytes[200];
#define TEN(x) x, x, x, x, x, x, x, x, x, x
    es_term row = es_lend(ES_TUPLE(TEN(es_bytes(bytes, sizeof bytes))));
    REPEAT(i)
    {
        es_send(es_self(), ES_TUPLE(item, ES_TUPLE(row, row, row, row, row, row),
                                    es_bytes(long_bytes, sizeof long_bytes)));
        es_receive
            es_case(ES_TUPLE(item, ES_ANY, ES_ANY)) {
            }
    }
}

static void sends_items(void)
{
    es_pid to;
    int64_t count;
    for (;;)
        es_receive
            es_case(ES_TUPLE(&to, &count))
                for (int64_t i = 0; i < count; i++)
                    es_send(to, ES_TUPLE(item, i));
}

static void receive_items(const es_pid *senders, int64_t count)
{
    for (int i = 0; i < SENDERS; i++)
        es_send(senders[i], ES_TUPLE(es_self(), count / SENDERS));
    for (int64_t i = 0; i < count; i++)
        es_receive
            es_case(ES_TUPLE(item, ES_ANY)) {
            }
}

static void many_to_one(void)
{
    es_pid senders[SENDERS];
    for (int i = 0; i < SENDERS; i++)
        senders[i] = es_spawn_link(sends_items);
    receive_items(senders, operations);
    work_begin();
    receive_items(senders, operations);
}

/* The machine's variables must not count as lines that move. */
static __attribute__((no_sanitize("thread"))) void work_compute(uint64_t time_ns)
{
    machine_now_ns += time_ns;
    machine_switch();
}

static void computes_and_passes_on(es_term argument)
{
    es_pid next;
    work_expect(es_match(argument, &next));
    for (;;) {
        wait_for(item);
        work_compute(STAGE_NS);
        es_send(next, item);
    }
}

static void pipeline(void)
{
    es_pid head = es_self();
    for (int i = 0; i < STAGES; i++)
        head = es_spawn_link(computes_and_passes_on, head);
    for (int i = 0; i < UNDER_WAY; i++)
        es_send(head, item);
    REPEAT(i)
    {
        wait_for(item);
        es_send(head, item);
    }
}

static es_answer on_call(int64_t *sum, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(++*sum);
}
ES_SERVER(counter, int64_t, .call = on_call);

static void call(void)
{
    es_pid server = es_start(&counter, es_nil());
    REPEAT(i)
    {
        es_term answer = es_call(server, ES_TUPLE(add, 1), 5000);
        work_expect(es_match(answer, i + WARM_UP + 1));
        es_drop(answer);
    }
}

static void timer(void)
{
    REPEAT(i)
    {
        work_expect(es_cancel_timer(es_send_after(600000 + i, es_self(), late)) > 0);
    }
}

#if __has_include(<engset/chan.h>)
static void receives_numbers(es_chan_in(int64_t) there)
{
    int64_t number;
    while (es_chan_recv(there, &number) == ES_OK) {
    }
}

static void rendezvous(void)
{
    es_chan(int64_t) there = es_chan_new(int64_t, 0);
    es_spawn(receives_numbers, es_in(there));
    REPEAT(i)
    {
        work_expect(es_chan_send(there, i) == ES_OK);
    }
}
#endif

/* ---- processes ---- */

static void says_done(es_term argument)
{
    es_pid parent;
    work_expect(es_match(argument, &parent));
    es_send(parent, done);
}

static void spawn_exit(void)
{
    REPEAT(i)
    {
        es_spawn(says_done, es_self());
        wait_for(done);
    }
}

static void ends_when_told(void)
{
    wait_for(done);
    es_exit(es_am_shutdown);
}

static void monitor_restart(void)
{
    es_pid child[WATCHED];
    es_ref monitor[WATCHED];
    for (int i = 0; i < WATCHED; i++)
        child[i] = es_spawn_monitor(&monitor[i], ends_when_told);
    REPEAT(i)
    {
        int64_t at = (i + WARM_UP) % WATCHED;
        es_send(child[at], done);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor[at], es_am_process, ES_ANY, es_am_shutdown)) {
            }
        child[at] = es_spawn_monitor(&monitor[at], ends_when_told);
    }
}

ES_SUPERVISOR(family, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({ES_START(counter), .restart = ES_TEMPORARY}));

static void family_stop(void)
{
    es_pid supervisor = es_start(&family, es_nil());
    for (int64_t i = 0; i < operations; i++)
        work_expect(es_start_child(supervisor, es_nil(), NULL, NULL) == ES_OK);
    work_begin();
    work_expect(es_stop_process(supervisor, es_am_normal, ES_INFINITY) == ES_OK);
}

/* ---- the control: the count must find a variable that all copies write ---- */

static void shared_counter(void)
{
    static _Atomic int64_t shared_count;
    REPEAT(i)
    {
        shared_count++;
        for (int pauses = 0; pauses < 5; pauses++) /* as long as a round trip */
            system_pause();
    }
}

/* ---- the copies ---- */

static const struct work {
    const char *name;
    void (*run)(void);
    int64_t operations;
} works[] =
    {
        {"pingpong", pingpong, 2000},
        {"by_name", by_name, 2000},
        {"large_message", large_message, 500},
        {"call", call, 1000},
        {"many_to_one", many_to_one, 8000},
        {"timer", timer, 2000},
#if __has_include(<engset/chan.h>)
        {"rendezvous", rendezvous, 4000},
#endif
        {"spawn_exit", spawn_exit, 2000},
        {"monitor_restart", monitor_restart, 1000},
        {"family_stop", family_stop, 1000},
        {"pipeline", pipeline, 200},
        {"shared_counter", shared_counter, 1000},
},
  *work;

static void copy_run(void)
{
    work->run();
    if (work_meet()) {
        printf("%lld\n", (long long)operations * copies);
        caches_print();
        _exit(fflush(stdout) != 0);
    }
    machine_sleep(work, MACHINE_NEVER);
}

static _Atomic int seated, candidates;

/* The first candidate that runs on a core stays there and becomes its copy. The others yield, so that the
 * remaining schedulers steal them, and end when each core has its copy. */
static void copy_find_a_core(void)
{
    static _Atomic bool is_taken[MACHINE_CORES_MAX];
    while (seated < copies && atomic_exchange(&is_taken[machine_core], true))
        es_yield();
    candidates--;
    if (seated == copies)
        return;
    seated++;
    es_pin();
    while (candidates > 0)
        es_yield();
    work_meet();
    es_unpin();
    copy_run();
}

static void first(void *unused)
{
    (void)unused;
    if (copies == 1) {
        es_sleep(5); /* until the other schedulers have started and sleep */
        copy_run();
    }
    candidates = 8 * copies;
    for (int i = 0; i < 8 * copies; i++)
        es_spawn_link(copy_find_a_core);
    es_sleep(ES_INFINITY);
}

int main(int argc, char **argv)
{
    bool is_list = argc == 2 && strcmp(argv[1], "--list") == 0;
    for (const struct work *it = works; it < works + sizeof works / sizeof *works; it++) {
        if (is_list)
            puts(it->name);
        else if (argc == 4 && strcmp(argv[1], it->name) == 0)
            work = it;
    }
    if (is_list)
        return 0;
    if (!work || (schedulers = atoi(argv[2])) < 2 || schedulers > 64)
        machine_fail(
            "usage: moved-lines --list, or moved-lines NAME SCHEDULERS each|one, with 2 to 64 schedulers");
    copies = strcmp(argv[3], "each") == 0 ? schedulers : 1;
    operations = work->operations * (copies == 1 ? ALONE_TIMES : 1);
    mallopt(M_ARENA_MAX, MACHINE_CORES_MAX); /* glibc's own limit depends on the real cores */
    es_run(first, NULL, &(es_options){.schedulers = schedulers});
    machine_fail("the node has ended before its work");
}
