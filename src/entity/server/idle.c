/* idle.c - keeps the idle entities of a service in the order of their last use. idle.h has the invariants. */
#include "entity/server/idle.h"

#include <engset/link.h>
#include <engset/logger.h>
#include "base/assert.h"
#include "behaviour/gen.h"
#include "link/timer.h"
#include "proc/schedule/schedule.h"

ES_ATOM(chosen_note, "$entity_chosen");

enum { EXACT_ORDER_MARGIN = 10000 };

void esi_idle_queue_init(struct esi_idle_queue *queue)
{
    pthread_mutex_init(&queue->lock, NULL);
    esi_list_init(&queue->idlers);
}

void esi_idle_queue_fini(struct esi_idle_queue *queue)
{
    pthread_mutex_destroy(&queue->lock);
}

/* With the lock held. Returns the note for the entity that it has chosen, with its pid in `to`; NULL: none. */
static struct esi_message *queue_choose(struct esi_idle_queue *queue)
{
    const int64_t max = queue->max;
    if (max == 0 || queue->staying_count <= max)
        return NULL;
    /* The newest one stays. Otherwise, beside `max` busy entities, each request would need a start. */
    struct esi_list *oldest = esi_list_first(&queue->idlers);
    if (!oldest || oldest == queue->idlers.prev)
        return NULL;
    struct esi_message *note;
    if (esi_message_copy(es_from_atom(chosen_note), &note) != ES_OK)
        return NULL;
    struct esi_idler *idler = ESI_CONTAINER_OF(oldest, struct esi_idler, in_queue);
    esi_list_remove(oldest);
    idler->is_chosen = true;
    queue->staying_count--;
    note->to = idler->pid;
    return note;
}

static void queue_lock(struct esi_idle_queue *queue)
{
    esi_enter();
    pthread_mutex_lock(&queue->lock);
}

/* Restores I2, and releases the lock. The notes are not signals of the callback. */
static void queue_unlock(struct esi_idle_queue *queue)
{
    for (struct esi_message *note; (note = queue_choose(queue));) {
        pthread_mutex_unlock(&queue->lock);
        if (!esi_signal_push(note->to, note))
            esi_message_free(note);
        pthread_mutex_lock(&queue->lock);
    }
    pthread_mutex_unlock(&queue->lock);
    esi_leave();
}

void esi_idler_init(struct esi_idler *idler, struct esi_idle_queue *queue, int64_t max)
{
    idler->queue = queue;
    if (queue->max != max) /* the entities share this cache line, so they write it seldom */
        queue->max = max;
    if (max == 0)
        return;
    idler->pid = es_self().id;
    esi_list_init(&idler->in_queue);
    queue_lock(queue);
    idler->is_counted = true;
    queue->staying_count++;
    queue_unlock(queue);
}

void esi_idler_fini(struct esi_idler *idler)
{
    if (!idler->is_counted)
        return;
    struct esi_idle_queue *queue = idler->queue;
    pthread_mutex_lock(&queue->lock);
    esi_list_remove(&idler->in_queue);
    if (!idler->is_chosen)
        queue->staying_count--;
    esi_assert(queue->staying_count >= 0);
    pthread_mutex_unlock(&queue->lock);
}

/* relaxed: a stale count only decides whether the order is updated. */
bool esi_idler_may_keep_place(const struct esi_idler *idler)
{
    const int64_t max = atomic_load_explicit(&idler->queue->max, memory_order_relaxed);
    const int64_t count = atomic_load_explicit(&idler->queue->staying_count, memory_order_relaxed);
    return idler->has_place && max - count > EXACT_ORDER_MARGIN;
}

void esi_idler_set_busy(struct esi_idler *idler)
{
    idler->has_place = false;
    queue_lock(idler->queue);
    esi_list_remove(&idler->in_queue);
    if (idler->is_chosen)
        idler->queue->staying_count++;
    idler->is_chosen = false;
    queue_unlock(idler->queue);
}

enum esi_idler_fate esi_idler_set_idle(struct esi_idler *idler)
{
    queue_lock(idler->queue);
    const bool is_chosen = idler->is_chosen;
    idler->has_place = !is_chosen;
    if (!is_chosen && !esi_list_is_linked(&idler->in_queue))
        esi_list_push_back(&idler->queue->idlers, &idler->in_queue);
    queue_unlock(idler->queue);
    if (!is_chosen)
        return ESI_IDLER_STAYS;
    if (esi_gen_is_idle())
        return ESI_IDLER_STOPS;
    /* The entity comes here again after a message, but not after another kind of signal. */
    const bool has_message = esi_enter()->mailbox.count > 0;
    esi_leave();
    if (!has_message)
        es_must(es_send(es_self(), chosen_note));
    return ESI_IDLER_STAYS;
}

bool esi_idler_is_note(es_term message)
{
    return es_is(message, chosen_note);
}

void esi_idler_check_timers(const struct esi_idler *idler, es_atom service, es_term key)
{
    if (idler->queue->has_warned)
        return;
    es_cancel_timer(idler->own_timer);
    const bool has_timer = esi_timers_exist_for(esi_enter());
    esi_leave();
    if (!has_timer || atomic_exchange(&idler->queue->has_warned, true))
        return;
    char text[48];
    es_print(text, sizeof text, key);
    es_log(ES_LOG_WARNING,
           "entity %s of %s stops because it is idle, and its timer will never fire: use "
           "es_entity_set_alarm(), or cancel the timer in terminate. This is logged once for the service",
           text, es_atom_text(service));
}
