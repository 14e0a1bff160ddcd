/* thread_queue.c - an es_mutex for each route orders the requests, and its holder polls the gate.
 *
 * Two routes may share a queue. That only matters if both are short of threads. */
#include "http/thread_queue.h"

#include <engset/mutex.h>
#include "http/request.h"
#include "proc/affinity/thread_gate.h"

enum { QUEUE_COUNT = 64, POLL_MS = 1 };
enum { MARGIN_MS = 50 }; /* so that the request does not become late */

static struct queue {
    es_mutex front;
    _Atomic(const void *) route; /* of the last request that has joined */
    _Atomic(int) length;
} queues[QUEUE_COUNT];

_Atomic(int) esi_http_queued_count;

static void queue_leave(void *queue)
{
    ((struct queue *)queue)->length--;
    esi_http_queued_count--;
}

/* False: there is no memory. */
static bool queue_join(struct queue *queue, const void *route)
{
    queue->route = route;
    queue->length++;
    esi_http_queued_count++;
    if (es_own(queue, queue_leave) == ES_OK)
        return true;
    queue_leave(queue);
    return false;
}

static enum esi_gate gate_check(const es_http *r, es_pid *holder)
{
    *holder = ES_NO_PID;
    return esi_thread_gate_check(esi_http_route_key(r), &holder->id);
}

static bool gate_await_open(const es_http *r, es_pid *holder)
{
    for (;; es_sleep(POLL_MS)) {
        const enum esi_gate gate = gate_check(r, holder);
        if (gate != ESI_GATE_WAIT || esi_http_deadline_in(MARGIN_MS) >= r->start.deadline_ns)
            return gate == ESI_GATE_OPEN;
    }
}

/* Each request in front has an earlier deadline, so the wait for the mutex needs none. */
static bool queue_pass(struct queue *queue, const es_http *r, es_pid *holder)
{
    if (es_mutex_lock(&queue->front) == ES_ENOMEM) /* ES_ECLOSED only says that one was killed */
        return false;
    const bool is_open = gate_await_open(r, holder);
    es_must(es_mutex_unlock(&queue->front));
    return is_open;
}

bool esi_http_await_thread(es_http *r, es_pid *holder)
{
    const void *route = esi_http_route_key(r);
    struct queue *queue = &queues[(uintptr_t)route / sizeof(es_http_route) % QUEUE_COUNT];
    const bool has_others = queue->length > 0 && queue->route == route;
    *holder = ES_NO_PID;
    const enum esi_gate gate = has_others ? ESI_GATE_WAIT : gate_check(r, holder);
    if (gate != ESI_GATE_WAIT)
        return gate == ESI_GATE_OPEN;
    if (!queue_join(queue, route))
        return false;
    const bool has_passed = queue_pass(queue, r, holder);
    es_disown(queue);
    queue_leave(queue);
    return has_passed;
}
