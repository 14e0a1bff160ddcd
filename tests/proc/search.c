/* search.c - proves where a scheduler without work searches, and which others it wakes. No thread runs: a scheduler
 * that is woken only ceases to be idle. */
#include "proc/schedule/steal.h"

#include "case.h"
#include "platform/clock.h"
#include "platform/poller.h"
#include "proc/node/hooks.h"
#include "proc/schedule/placement.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/spread.h"

enum { SCHEDULERS = 8, SLEEPERS = SCHEDULERS - 2, JOBS = 8 };

static struct esi_scheduler schedulers[SCHEDULERS];
static struct esi_scheduler *const thief = &schedulers[0], *const victim = &schedulers[1];
static struct esi_worker worker = {.scheduler = &schedulers[0]}, victims_worker;
static struct esi_process jobs[JOBS], reader, running;
static int pipe_ends[2];
static uint32_t polling_at_event;

static void wake_reader(void *tag, uint32_t ready)
{
    (void)ready;
    polling_at_event = esi_node.polling;
    esi_make_runnable(tag, true);
}

static void process_init(struct esi_process *p)
{
    *p = (struct esi_process){.priority = ES_PRIORITY_NORMAL};
    esi_list_init(&p->in_queue);
}

static int set_up(void **state)
{
    (void)state;
    for (int i = 0; i < SCHEDULERS; i++) {
        schedulers[i] = (struct esi_scheduler){.index = i, .is_idle = i >= SCHEDULERS - SLEEPERS};
        esi_runq_init(&schedulers[i].runq);
        esi_list_init(&schedulers[i].woken);
        esi_random_seed(&schedulers[i].random, 1);
        esi_placement_init(&schedulers[i], 0);
        schedulers[i].placement.wake_mask = 0;
    }
    esi_node.schedulers = schedulers;
    esi_node.scheduler_count = SCHEDULERS;
    esi_node.idle_count = SLEEPERS;
    esi_node.spinning = esi_node.polled = 0;
    esi_node.decisions = ESI_WARM_DECISIONS;
    esi_node.may_spin = true;
    esi_descriptor_hooks.ready = wake_reader;
    victim->holder = &victims_worker;
    victims_worker.current = &running;
    esi_worker_become(&worker);
    assert_int_equal(esi_poller_open(&esi_node.poller), ES_OK);
    return pipe(pipe_ends);
}

static int tear_down(void **state)
{
    (void)state;
    esi_poller_close(&esi_node.poller);
    close(pipe_ends[0]);
    return close(pipe_ends[1]);
}

/* Wakes no scheduler. */
static void queue_jobs(void)
{
    for (int i = 0; i < JOBS; i++) {
        process_init(&jobs[i]);
        esi_runq_put(&victim->runq, &jobs[i]);
    }
}

static void send_request(void)
{
    process_init(&reader);
    assert_int_equal(esi_poller_add(esi_node.poller, pipe_ends[0], ESI_POLL_IN, &reader), ES_OK);
    assert_int_equal(write(pipe_ends[1], "x", 1), 1);
    esi_node.polled = 1;
}

static int woken(void)
{
    return SLEEPERS - esi_node.idle_count;
}

static struct esi_process *spin(void)
{
    thief->lives_on_others = true;
    return esi_search_patiently(&worker, esi_clock_now_ns());
}

/* The victim has only passed messages so far, and now a burst waits there. */
static void tick_beside_burst(enum esi_placement_state state)
{
    victim->placement.state = state;
    victim->placement.wake_mask = UINT32_MAX;
    thief->placement.split_ns = UINT64_MAX / 2;
    victim->picks++;
    queue_jobs();
    esi_spread_at_tick();
    assert_int_equal(woken(), 0);
    assert_true(esi_spread_wants_second_check());
}

FIXTURE(set_up, tear_down)

TEST(test_a_scheduler_reads_the_poller_before_it_steals)
{
    queue_jobs();
    send_request();
    assert_ptr_equal(esi_search(thief), &reader);
    assert_int_equal(victim->runq.length, JOBS);
}

TEST(test_the_poller_is_free_while_its_events_are_handed_out)
{
    send_request();
    polling_at_event = 1;
    assert_ptr_equal(esi_search(thief), &reader);
    assert_int_equal(polling_at_event, 0);
}

TEST(test_a_scheduler_that_spins_reads_the_poller)
{
    send_request();
    assert_ptr_equal(spin(), &reader);
}

TEST(test_a_thief_wakes_one_scheduler_for_its_loot_and_one_for_the_rest)
{
    queue_jobs();
    assert_non_null(esi_search(thief));
    assert_int_equal(woken(), 2);
}

TEST(test_a_thief_wakes_none_for_short_jobs)
{
    victim->placement.wake_mask = 2 * JOBS - 1;
    queue_jobs();
    assert_non_null(esi_search(thief));
    assert_int_equal(woken(), 0);
}

TEST(test_no_scheduler_is_woken_while_one_spins)
{
    esi_node.spinning = 1;
    process_init(&reader);
    esi_runq_push(victim, &reader);
    assert_int_equal(woken(), 0);
}

TEST(test_the_last_one_that_stops_spinning_wakes_the_next)
{
    queue_jobs();
    assert_non_null(spin());
    assert_int_equal(woken(), 1);
    assert_int_equal(esi_node.spinning, 0);
}

TEST(test_at_most_half_of_the_awake_schedulers_spin)
{
    queue_jobs();
    esi_node.idle_count = SCHEDULERS - 4;
    esi_node.spinning = 2;
    assert_null(spin());
    esi_node.spinning = 1;
    assert_non_null(spin());
}

TEST(test_a_burst_behind_a_holder_that_stands_still_spreads_within_a_tick)
{
    tick_beside_burst(ESI_PLACEMENT_KEEPS);
    esi_spread_check_again(true);
    assert_int_equal(woken(), 1);
    assert_non_null(esi_search(thief));
    assert_int_equal(esi_placement_state(thief), ESI_PLACEMENT_SHARES);
    assert_int_equal(woken(), 3);
}

TEST(test_a_holder_that_does_reductions_keeps_its_queue)
{
    tick_beside_burst(ESI_PLACEMENT_KEEPS);
    running.budget--;
    esi_spread_check_again(true);
    assert_int_equal(woken(), 0);
    assert_null(esi_search(thief));
}

TEST(test_the_second_check_wakes_a_scheduler_for_an_offer)
{
    tick_beside_burst(ESI_PLACEMENT_OFFERS);
    victim->picks++;
    esi_spread_check_again(true);
    assert_int_equal(woken(), 1);
}
