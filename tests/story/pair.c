/* pair.c - two processes that only talk come to one scheduler, and wake no other.
 *
 * Placement follows the time of a reduction, and the watchdog acts for a thread that has lost its core. So the
 * threads here are real, but the test sets the clock and stops the watchdog. */
#include <sched.h>
#include <unistd.h>
#include "platform/clock.h"
#include "platform/thread.h"
#include "proc/node/node.h"
#include "proc/schedule/placement.h"
#include "proc/schedule/quiet.h"
#include "proc/schedule/scheduler.h"
#include "story.h"
#include "test_clock.h"

ES_ATOMS(ping, pong);

enum { ROUNDS = 50000, ROUND_NS = 200 };

static struct esi_scheduler *scheduler_now(void)
{
    return esi_worker_self()->scheduler;
}

static _Atomic(struct esi_scheduler *) partner_scheduler;

static void answers(void)
{
    for (es_pid from;;) {
        partner_scheduler = scheduler_now();
        es_receive
            es_case(ES_TUPLE(ping, &from))
                es_send(from, pong);
    }
}

/* Returns when the partner waits for its first message, and its scheduler sleeps. */
static es_pid start_partner_on(struct esi_scheduler *there)
{
    const es_pid partner = es_spawn(answers);
    struct esi_scheduler *here = scheduler_now();
    esi_runq_push(there, here->next);
    here->next = NULL;
    esi_scheduler_rouse(there);
    while (!partner_scheduler || !there->is_idle ||
           esi_thread_state_of(there->holder->tid) != ESI_THREAD_BLOCKED)
        sched_yield();
    return partner;
}

static _Atomic(bool) has_spawned;

static void talks(void)
{
    /* The main thread's es_spawn() wakes a scheduler after it has queued this process. */
    while (!has_spawned)
        sched_yield();
    struct esi_scheduler *here = scheduler_now(), *there = &esi_node.schedulers[1 - here->index];
    const es_pid partner = start_partner_on(there);
    EXPECT(partner_scheduler == there);
    const uint32_t picks = there->picks;
    for (int i = 0; i < ROUNDS; i++, test_clock_ns += ROUND_NS) {
        es_send(partner, ES_TUPLE(ping, es_self()));
        es_receive
            es_case(pong) {
            }
        EXPECT(scheduler_now() == here && partner_scheduler == here);
    }
    EXPECT(there->is_idle);
    EXPECT(there->picks == picks);
    EXPECT(esi_placement_is_warm());
}

CASE(a_pair_that_talks_comes_to_one_scheduler_and_stays_there, 1, "RES-14")
{
    unsetenv("ES_SPREAD");
    esi_trim_every_ns = 0;                      /* a trim would wake the other scheduler */
    test_clock_ns = es_now_ns() - ESI_NS_PER_S; /* it stays behind the kernel's */
    story_begin(talks);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 2}), ES_OK);
    esi_watchdog_stop();
    for (int i = 0; i < 2; i++) /* it may have seen a scheduler whose thread had not started */
        esi_node.schedulers[i].is_starving = false;
    es_spawn(story_first, (void *)NULL);
    has_spawned = true;
    while (!story_notes.is_told)
        usleep(1000);
    test_clock_ns = 0;
    story_check(es_node_stop(STORY_PATIENCE_MS), "real node", 0);
}
