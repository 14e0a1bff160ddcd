/* stage.c - see stage.h. */
#include "stage.h"

#include <stdlib.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "platform/platform.h"
#include "proc/fault/fault.h"
#include "proc/node/node.h"
#include "proc/node/outside.h"
#include "proc/schedule/default_stack.h"
#include "proc/process/table.h"
#include "proc/schedule/idle_workers.h"
#include "proc/schedule/scheduler.h"

enum { PROCESSES = 1000 };

static struct esi_worker *workers[STAGE_WORKERS];

/* As worker_threads.c makes one. */
static struct esi_worker *open_worker(int number)
{
    struct esi_worker *worker = esi_alloc_zeroed(1, sizeof *worker);
    worker->index = number;
    worker->fault = esi_alloc_zeroed(1, sizeof *worker->fault);
    worker->errno_address = es_errno();
    esi_park_init(&worker->park);
    esi_list_init(&worker->pinned);
    esi_list_init(&worker->in_spares);
    worker->in_runtime = 1;
    if (number < esi_node.scheduler_count) {
        worker->scheduler = &esi_node.schedulers[number];
        worker->holds = worker->scheduler;
        worker->scheduler->holder = worker;
    }
    return worker;
}

void stage_open(int schedulers, int count)
{
    esi_default_stack_init(ESI_STACK_DEFAULT);
    setenv("ES_POOL", "malloc", 1); /* so that what was freed is known to be */
    esi_platform_start();
    es_err error = esi_table_start(PROCESSES, false);
    if (error == ES_OK)
        error = esi_pool_init(&esi_node.pool);
    esi_assert(error == ES_OK);
    esi_idle_workers_start();
    esi_node.scheduler_count = schedulers;
    esi_node.schedulers = esi_alloc_zeroed((size_t)schedulers, sizeof *esi_node.schedulers);
    for (int i = 0; i < schedulers; i++)
        esi_scheduler_init(&esi_node.schedulers[i], i, 1);
    for (int i = 0; i < count; i++)
        esi_node.workers[i] = workers[i] = open_worker(i);
    esi_node.worker_count = count;
    esi_node.state = ESI_NODE_UP;
    esi_outside_open();
}

struct esi_worker *stage_worker(int number)
{
    return workers[number];
}

static void never(void)
{
}

struct esi_process *stage_process(void)
{
    bool goes_on = false;
    es_pid pid = es_spawn(never);
    struct esi_process *p = esi_runq_take(&esi_node.schedulers[0].runq, &goes_on);
    esi_assert(p == esi_process_slot(pid.id));
    return p;
}

/* Blocks by scheduler: the pool's own count would be one more thing that all threads change. */
static int64_t blocks[STAGE_WORKERS];

void *__wrap_esi_pool_alloc_slow(struct esi_pool_cache *cache, size_t bytes);
void *__wrap_esi_pool_alloc_slow(struct esi_pool_cache *cache, size_t bytes)
{
    blocks[ESI_CONTAINER_OF(cache, struct esi_scheduler, pool)->index]++;
    return malloc(bytes);
}

void __wrap_esi_pool_free_slow(struct esi_pool_cache *cache, void *block, size_t bytes);
void __wrap_esi_pool_free_slow(struct esi_pool_cache *cache, void *block, size_t bytes)
{
    (void)bytes;
    blocks[ESI_CONTAINER_OF(cache, struct esi_scheduler, pool)->index]--;
    free(block);
}

int64_t stage_blocks(void)
{
    int64_t count = (int64_t)esi_pool_stats(&esi_node.pool).used_count;
    for (int i = 0; i < STAGE_WORKERS; i++)
        count += blocks[i];
    return count;
}

/* Nobody steals, and no clock is read: that would only make more interleavings. */
struct esi_process *__wrap_esi_scheduler_pick(struct esi_worker *w);
struct esi_process *__wrap_esi_scheduler_pick(struct esi_worker *w)
{
    bool goes_on = false;
    struct esi_process *p = w->scheduler->next;
    w->scheduler->next = NULL;
    if (!p)
        p = esi_runq_take(&w->scheduler->runq, &goes_on);
    if (p)
        p->budget = ESI_BUDGET;
    return p;
}

struct esi_process *stage_spawn(int number, struct esi_process *parent, void (*spawn)(void))
{
    struct esi_process *next = esi_node.schedulers[0].next;
    esi_node.schedulers[0].next = NULL;
    stage_become(0, parent);
    if (!parent)
        esi_worker_become(NULL);
    spawn();
    stage_become(0, NULL);
    struct esi_process *p = __wrap_esi_scheduler_pick(workers[0]);
    esi_worker_become(NULL);
    esi_node.schedulers[0].next = next;
    struct esi_scheduler *s = &esi_node.schedulers[number];
    s->next = p;
    if (!s->hot_stack) /* else the first thing that all threads do is to ask one pool */
        esi_assert(esi_stack_open(&s->stacks, ESI_STACK_DEFAULT, &s->hot_stack) == ES_OK);
    return p;
}

void stage_run(int number)
{
    stage_become(number, NULL);
    esi_fiber_init_thread(&workers[number]->fiber);
    esi_worker_run_until(workers[number], UINT64_MAX);
}

void stage_become(int number, struct esi_process *p)
{
    struct esi_worker *worker = workers[number];
    esi_worker_become(worker);
    worker->current = p;
    worker->slice++;
    worker->in_runtime = 1;
    if (p) {
        p->last_worker = worker;
        p->budget = ESI_BUDGET;
        p->state = ES_STATE_RUNNING;
    }
}
