/* crash_resources.c - a crash releases what the process held, and harms no other process. */
#include "crash.h"
#include "proc/schedule/worker.h"

/* ---- two faults at once ---- */

static _Atomic int arrived;

static void fault_together(void)
{
    arrived++;
    while (arrived % 2 != 0)
        ;
    read_null();
}

static void pairs(void *count)
{
    for (long i = 0; i < *(long *)count; i++) {
        es_ref first, second;
        es_spawn_monitor(&first, fault_together);
        es_spawn_monitor(&second, fault_together);
        await_down(first);
        await_down(second);
    }
    es_node_info_get(&seen.node);
}

CASE(two_faults_at_the_same_instant_are_both_contained, rounds(10000), "CRH-08")
{
    long count = rounds(10000);
    run(pairs, &count);
    assert_int_equal(seen.ended, 2 * count);
    assert_int_equal(seen.node.crashes_contained, 2 * count);
}

/* ---- resources of a process that crashes ---- */

ES_ATOMS(holder, crowd, tick, first_half);
static _Atomic int closed_fd, was_named, members_before;

static void close_it(void *fd)
{
    if (close((int)(intptr_t)fd) == 0)
        closed_fd++;
}

static void hold_and_fault(es_term arguments)
{
    es_pid to = ES_NO_PID;
    es_get_pid(es_tuple_get(arguments, 0), &to);
    int pipes[2];
    if (pipe(pipes) != 0 || es_own((void *)(intptr_t)pipes[0], close_it) != ES_OK ||
        es_own((void *)(intptr_t)pipes[1], close_it) != ES_OK)
        return;
    for (int i = 0; i < 100; i++)
        memset(es_alloc(10000), 1, 10000);
    was_named = es_register(holder, es_self()) == ES_OK;
    if (es_registry_join(crowd, 0, 0) == ES_OK)
        members_before = (int)es_registry_member_count(crowd, 0);
    es_send_after(50, to, tick);
    es_start_timer(50, es_self(), tick);
    es_send(to, first_half);
    read_null();
}

static int64_t members_after;
static int halves, ticks;
static bool is_name_free;

static void holds_everything(void *unused)
{
    (void)unused;
    es_ref monitor;
    halves = ticks = 0;
    es_spawn_monitor(&monitor, hold_and_fault, ES_TUPLE(es_self()));
    await_down(monitor);
    is_name_free = es_pid_is_none(es_whereis(holder));
    members_after = es_registry_member_count(crowd, 0);
    for (bool more = true; more;) {
        es_receive {
            es_case(first_half)
                halves++;
            es_case(tick)
                ticks++;
            es_after(halves &&ticks ? 200 : 20000)
                more = false;
        }
    }
}

CASE(what_a_crashed_process_held_is_released, 1, "CRH-09")
{
    closed_fd = 0;
    run(holds_everything, NULL);
    assert_memory_equal(seen.reason, "{signal,sigsegv", 15);
    assert_int_equal(closed_fd, 2);
    assert_true(was_named);
    assert_int_equal(members_before, 1);
    assert_true(is_name_free);
    assert_int_equal(members_after, 0);
    assert_int_equal(halves, 1);
    assert_int_equal(ticks, 1); /* a timer of es_send_after() outlives its maker, as in Erlang */
}

/* ---- a fault without a scheduler ---- */

/* Ends after 20 s if no thread has taken the scheduler. The test sees that in the figures below. */
static UNCHECKED void compute_long_and_fault(void)
{
    struct timespec start, now;
    clock_gettime(CLOCK_MONOTONIC, &start);
    do {
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while (atomic_load(&esi_worker_self()->holds) && now.tv_sec - start.tv_sec < 20);
    read_null();
}

/* Waits until the thread that lost its scheduler is a spare thread again. */
static void await_spares(void)
{
    es_node_info node;
    do {
        es_sleep(1);
        es_node_info_get(&node);
    } while (node.threads - node.spare_threads > node.schedulers);
}

static void blocks_then_faults(void *unused)
{
    (void)unused;
    for (int i = 0; i < 5; i++) {
        es_ref monitor;
        es_spawn_monitor(&monitor, compute_long_and_fault);
        await_down(monitor);
        await_spares();
    }
    es_node_info_get(&seen.node);
}

CASE(a_fault_on_a_thread_that_lost_its_scheduler_is_contained, 5, "CRH-11")
{
    run(blocks_then_faults, NULL);
    assert_int_equal(seen.ended, 5);
    assert_int_equal(seen.node.crashes_contained, 5);
    assert_true(seen.node.handovers >= 5);
    /* From processes that the kernel kept from their core for long. */
    int64_t others = seen.node.handovers - 5;
    assert_true(seen.node.threads <= 2 + 2 + others); /* the threads are used again */
}

/* ---- wrong es_free() ---- */

static void free_twice(void)
{
    void *memory = es_alloc(100);
    void *volatile again = memory;
    es_free(memory);
    es_free(again);
}

static void *_Atomic of_another;

static void free_of_another(void)
{
    void *volatile block = of_another;
    es_free(block);
}

static void misuses(void *unused)
{
    (void)unused;
    es_ref monitor;
    of_another = es_alloc(100);
    es_spawn_monitor(&monitor, free_of_another);
    await_down(monitor);
    es_free(of_another);
}

CASE(memory_that_is_not_ones_own_is_not_given_back, 1, "CRH-12")
{
    if (!ESI_ASAN) { /* AddressSanitizer would find the second es_free() itself */
        run(one_crash, (void *)free_twice);
        assert_memory_equal(seen.reason, "{double_free,", 13);
        assert_int_equal(seen.reports, 1);
    }
    run(misuses, NULL);
    assert_memory_equal(seen.reason, "{not_owner,", 11);
    assert_reported("crashed: {not_owner,");
}
