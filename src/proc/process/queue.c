/* queue.c - a queue of terms: a ring of kept terms in memory of the process.
 *
 * The capacity is 0 or a power of two. An allocation may end the process, whose terminate hook may then read
 * the queue: so each allocation comes before the change that needs it. */
#include <engset/queue.h>

#include "proc/process/memory.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

enum { CAPACITY_MIN = 8 };

static es_term *queue_slot(const es_queue *queue, size_t index)
{
    return &queue->ring[(queue->first + index) & (queue->capacity - 1)];
}

static void queue_resize(es_queue *queue, size_t capacity)
{
    es_term *old = queue->ring, *ring = es_alloc(capacity * sizeof *ring);
    for (size_t i = 0; i < queue->length; i++)
        ring[i] = *queue_slot(queue, i);
    *queue = (es_queue){ring, capacity, 0, queue->length};
    es_free(old);
}

static es_term queue_keep(es_term term)
{
    struct esi_process *self = esi_enter();
    if (!self)
        esi_needs_process("es_queue_push");
    es_err error = es_is_none(term) ? ES_EINVAL : esi_keep_as(self, term, &term);
    if (error != ES_OK)
        esi_no_term(self, "queue_push", error);
    esi_charge(self, 1);
    esi_leave();
    return term;
}

void esi_queue_push(es_queue *queue, es_term term, bool at_front)
{
    es_term kept = queue_keep(term);
    /* The ring also shrinks here, so that a pop never needs memory. */
    if (queue->length == queue->capacity)
        queue_resize(queue, queue->capacity ? 2 * queue->capacity : CAPACITY_MIN);
    else if (queue->capacity > CAPACITY_MIN && queue->length < queue->capacity / 4)
        queue_resize(queue, queue->capacity / 2);
    if (at_front)
        queue->first = (queue->first + queue->capacity - 1) & (queue->capacity - 1);
    *queue_slot(queue, at_front ? 0 : queue->length) = kept;
    queue->length++;
}

static es_term queue_take(es_queue *queue, bool at_front)
{
    if (queue->length == 0)
        return es_none();
    queue->length--;
    es_term term = *queue_slot(queue, at_front ? 0 : queue->length);
    if (at_front)
        queue->first = (queue->first + 1) & (queue->capacity - 1);
    if (queue->length == 0) {
        es_free(queue->ring);
        *queue = (es_queue){0};
    }
    return term;
}

es_term es_queue_pop(es_queue *queue)
{
    return queue_take(queue, true);
}

es_term es_queue_pop_back(es_queue *queue)
{
    return queue_take(queue, false);
}

es_term es_queue_get(const es_queue *queue, size_t index)
{
    return index < queue->length ? *queue_slot(queue, index) : es_none();
}

void es_queue_clear(es_queue *queue)
{
    while (queue->length > 0)
        es_drop(es_queue_pop(queue));
}
