/* sleep.c - how schedulers lie down (proc/schedule/scheduler.c) while others push to a queue or pick their residents: nobody sleeps beside work. */
#include "explorer.h"
#include "stage.h"

#include "platform/park.h"
#include "platform/poller.h"
#include "proc/node/node.h"
#include "proc/affinity/affinity.h"
#include "proc/schedule/idle_workers.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"

static struct esi_process *p;
static struct esi_park poller; /* who waits in it is woken as by the descriptor that rings */
static _Atomic(int) had;

int __wrap_esi_poller_wait(struct esi_poller *given, uint64_t deadline_ns, struct esi_poll_event *events,
                           int room);
int __wrap_esi_poller_wait(struct esi_poller *given, uint64_t deadline_ns, struct esi_poll_event *events,
                           int room)
{
    (void)given, (void)events, (void)room;
    esi_park_wait(&poller, deadline_ns);
    return 0;
}

void __wrap_esi_poller_interrupt(struct esi_poller *given);
void __wrap_esi_poller_interrupt(struct esi_poller *given)
{
    (void)given;
    esi_park_wake(&poller);
}

static void set_up(void)
{
    stage_open(2, 3);
    p = stage_process();
}

/* Who runs it ends the node. */
static void stop(void)
{
    atomic_fetch_add_explicit(&had, 1, memory_order_relaxed);
    atomic_store_explicit(&esi_node.state, ESI_NODE_STOPPED, memory_order_seq_cst);
    for (int i = 0; i < esi_node.scheduler_count; i++)
        esi_scheduler_rouse(&esi_node.schedulers[i]);
}

/* As loop() in worker.c, without the two looks more. */
static void work(int number)
{
    struct esi_worker *w = stage_worker(number);
    esi_worker_become(w);
    while (w->scheduler && atomic_load_explicit(&esi_node.state, memory_order_acquire) != ESI_NODE_STOPPED) {
        struct esi_process *got = esi_scheduler_pick(w);
        if (got)
            stop();
        else
            esi_scheduler_sleep(w);
    }
}

static void work_first(void)
{
    work(0);
}

static void work_second(void)
{
    work(1);
}

static void wake_from_outside(void)
{
    esi_make_runnable(p, true);
}

static void was_run_once(void)
{
    explore_expect(had == 1);
}

/* ------------------------------------------------------------ a resident of worker 0, picked by worker 1 */

static void set_up_resident(void)
{
    stage_open(2, 2);
    esi_node_options.dedicated_thread_limit = 1;
    p = stage_process();
    stage_become(0, p);
    esi_affinity_acquire(p, ESI_AFFINITY_PINNED);
    p->state = ES_STATE_RUNNABLE;
    stage_become(0, NULL);
    esi_worker_become(NULL);
}

static void pick_resident(void)
{
    esi_worker_become(stage_worker(1));
    explore_expect(esi_worker_resume_resident(stage_worker(1), p));
}

/* It has passed its scheduler on, as for ES_BLOCKING, and its process has come back. */
static void set_up_resident_without_scheduler(void)
{
    set_up_resident();
    stage_worker(0)->scheduler = NULL;
    stage_worker(0)->holds = NULL;
    esi_node.schedulers[0].holder = NULL;
}

static void become_idle(void)
{
    struct esi_worker *w = stage_worker(0);
    esi_worker_become(w);
    had = esi_worker_await_scheduler(w) == p;
}

/* The wake-up lets the other thread return if it has queued the process instead. */
static void pick_resident_and_wake(void)
{
    pick_resident();
    esi_park_wake(&stage_worker(0)->park);
}

static void was_given_or_queued(void)
{
    explore_expect(stage_worker(0)->pinned_count == 0);
    explore_expect(had + esi_node.schedulers[0].runq.length == 1);
    explore_expect(had == (stage_worker(0)->scheduler == &esi_node.schedulers[1]));
}

static const struct explore_script scripts[] = {
    {"who falls asleep beside a new process in its queue is woken",
     set_up,
     {work_first, wake_from_outside},
     was_run_once,
     0},
    {"one of two who fall asleep is woken",
     set_up,
     {work_first, work_second, wake_from_outside},
     was_run_once,
     0},
    {"a worker that falls asleep while another one picks its resident is woken",
     set_up_resident,
     {work_first, pick_resident},
     was_run_once,
     0},
    {"a resident that is picked while its worker becomes idle gets a scheduler, or returns to a run queue",
     set_up_resident_without_scheduler,
     {become_idle, pick_resident_and_wake},
     was_given_or_queued,
     0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
