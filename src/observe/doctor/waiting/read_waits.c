/* read_waits.c - suspends one sleeping process at a time, and makes edges of what it waits for and holds. */
#include "observe/doctor/waiting/read_waits.h"

#include "behaviour/pool_usage.h"
#include "deadlock/read_process_wait.h"
#include "inspect/process.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/schedule/active_time.h"

struct reader {
    struct esi_wait_edges *graph;
    bool has_failed;
};

/* Returns the part of the last `ms` that follows the last pause, within a factor of two. */
static int64_t time_without_pause(int64_t ms)
{
    while (ms > 0 && esi_pause_ended_within(ms))
        ms /= 2;
    return ms;
}

int64_t esi_asleep_ms(uint64_t id)
{
    es_info info;
    if (!es_process_info((es_pid){.id = id}, &info) || info.state == ES_STATE_RUNNING ||
        info.state == ES_STATE_RUNNABLE)
        return 0;
    return time_without_pause((es_now_ns() - info.since_ns) / (int64_t)ESI_NS_PER_MS);
}

/* A hint, read without synchronisation. */
__attribute__((noinline, no_sanitize("thread"))) static bool
process_is_starting(const volatile struct esi_process *p)
{
    return p && p->is_born_serving;
}

static void reader_add(struct reader *reader, struct esi_wait_edge edge)
{
    reader->has_failed |= !esi_edges_add(reader->graph, edge);
}

static void reader_add_held(void *reader, uint64_t key, uint64_t holder)
{
    reader_add(reader, (struct esi_wait_edge){.from = key, .to = holder, .kind = ESI_EDGE_OTHER});
}

/* A wait for a task has no record. It shows as a callback that sleeps while it monitors one child. */
static uint64_t process_task(struct esi_process *p)
{
    es_pid task;
    es_info info;
    if (!p->has_behaviour || !p->fiber.stack || p->monitors != 1)
        return 0;
    if (!esi_held_peers(&(struct esi_held){.process = p}, ESI_ATTACHMENT_MONITORS, &task, 1))
        return 0;
    return es_process_info(task, &info) && info.parent.id == p->id ? task.id : 0;
}

/* `to` 0: it waits for no known process. A receiver at a channel is idle. */
static struct esi_wait_edge process_edge(struct reader *reader, struct esi_process *p)
{
    struct esi_pool_usage pool;
    if (esi_pool_is_used_up(p, &pool))
        return (struct esi_wait_edge){
            .kind = ESI_EDGE_POOL, .to = pool.user, .token = pool.loan, .pool_failures = pool.failures};
    const struct esi_awaited awaited =
        esi_waits_may_wait(p->id) ? esi_waits_get(p, 0) : (struct esi_awaited){0};
    struct esi_wait_edge edge = {
        .kind = ESI_EDGE_OTHER, .to = awaited.partner, .token = (uint64_t)p->reductions};
    switch (awaited.kind) {
    case ESI_WAIT_CALL:
        edge.token = p->call->reference;
        if (process_is_starting(esi_process_slot(edge.to)))
            edge.kind = ESI_EDGE_START;
        else if (!(p->origin & ESI_ORIGIN_MARKED))
            edge.kind = ESI_EDGE_CALL;
        break;
    case ESI_WAIT_START:
        edge.kind = ESI_EDGE_START;
        break;
    case ESI_WAIT_MAILBOX:
    case ESI_WAIT_SEND:
        edge.kind = ESI_EDGE_SPACE;
        break;
    case ESI_WAIT_MUTEX:
        edge.kind = ESI_EDGE_MUTEX;
        edge.to = awaited.key;
        if (awaited.holder) /* one that runs cannot be read, and so does not name what it holds */
            reader_add_held(reader, awaited.key, awaited.holder);
        break;
    case ESI_WAIT_PAR:
    case ESI_WAIT_BARRIER:
        edge.to = awaited.key;
        break;
    case ESI_WAIT_RECEIVE:
        edge.to = 0;
        break;
    case ESI_WAIT_OTHER:
        edge.to = process_task(p);
        break;
    }
    return edge;
}

static void reader_read(struct reader *reader, uint64_t id)
{
    struct esi_wait_edge edge = {0};
    esi_waits_lock();
    struct esi_process *p = esi_waits_suspend(id);
    if (p) {
        edge = process_edge(reader, p);
        edge.has_deadline = p->alarm_is_set;
        if (esi_waits_may_wait(id))
            esi_waits_each_held(p, reader_add_held, reader);
        esi_waits_resume(p);
    }
    esi_waits_unlock();
    if (!edge.to)
        return;
    edge.from = id;
    edge.age_ms = esi_asleep_ms(id);
    reader_add(reader, edge);
}

bool esi_edges_read(struct esi_wait_edges *graph)
{
    struct reader reader = {.graph = graph};
    uint64_t cursor = 0;
    for (struct esi_process *p; !reader.has_failed && (p = esi_table_next(&cursor));) {
        const uint64_t id = p->id;
        if (id && (p->monitors > 0 || esi_waits_may_wait(id)))
            reader_read(&reader, id);
    }
    return !reader.has_failed;
}
