/* notifier.c - turns the next event of a descriptor into a message.
 *
 * The descriptor's lock guards `message` and `hangup`: events are delivered under it. Only
 * esi_notifier_is_armed() reads `message` without it. */
#include "listener/notifier.h"

#include "link/timer.h"
#include "platform/poller.h"
#include "port/edge.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/send.h"
#include "proc/schedule/schedule.h"

ES_ATOM(notification, "$socket_ready");

struct esi_notifier {
    struct esi_attachment attachment;
    struct esi_fd_waiter watch;
    struct esi_message *_Atomic message; /* NULL: not armed */
    struct esi_message *hangup;          /* NULL: none, or it is sent */
    void *context;
};

static void notifier_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    struct esi_notifier *n = ESI_CONTAINER_OF(attachment, struct esi_notifier, attachment);
    (void)self, (void)reason;
    esi_fd_watch_set(&n->watch, 0);
    if (n->message)
        esi_message_free(n->message);
    if (n->hangup)
        esi_message_free(n->hangup);
    esi_attachment_free(n, sizeof *n);
}

static const struct esi_attachment_kind notifier_kind = {"notifier", ESI_ATTACHMENT_NOTIFIER, notifier_ended};

/* Returns false, so that the watch goes on. */
static bool notifier_ready(void *notifier)
{
    struct esi_notifier *n = notifier;
    struct esi_message *message = n->message;
    /* relaxed: the send publishes it, so a process that has received the message finds NULL. */
    atomic_store_explicit(&n->message, NULL, memory_order_relaxed);
    if (message)
        esi_send_uncounted(message->to, message);
    if (n->hangup && n->watch.descriptor->is_ended) {
        esi_send_uncounted(n->hangup->to, n->hangup);
        n->hangup = NULL;
    }
    return false;
}

struct esi_notifier *esi_notifier_open(int fd, void *context)
{
    struct esi_process *self = esi_enter();
    struct esi_notifier *n = esi_attachment_new(sizeof *n);
    if (!n)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    *n = (struct esi_notifier){.context = context};
    n->watch =
        (struct esi_fd_waiter){.descriptor = esi_descriptor_find(fd), .ready = notifier_ready, .tag = n};
    esi_assert(n->watch.descriptor);
    esi_attachment_insert(self, &n->attachment, &notifier_kind, 0);
    esi_leave();
    return n;
}

void *esi_notifier_context(void)
{
    struct esi_process *self = esi_enter_here();
    if (!self)
        return NULL;
    void *context = esi_notifier_context_of(self);
    esi_leave_here();
    return context;
}

void *esi_notifier_context_of(struct esi_process *p)
{
    struct esi_attachment *found = esi_attachment_find_only(&p->attachments, ESI_ATTACHMENT_NOTIFIER);
    return found ? ESI_CONTAINER_OF(found, struct esi_notifier, attachment)->context : NULL;
}

void esi_notifier_move(struct esi_notifier *n, int fd)
{
    esi_assert(!n->watch.wanted);
    n->watch.descriptor = esi_descriptor_find(fd);
}

void esi_notifier_watch(struct esi_notifier *n, enum esi_direction direction, bool is_wanted)
{
    const uint32_t event = direction == ESI_IN ? ESI_POLL_IN : ESI_POLL_OUT;
    const uint32_t wanted = is_wanted ? n->watch.wanted | event : n->watch.wanted & ~event;
    if (wanted == n->watch.wanted)
        return;
    struct esi_process *self = esi_enter();
    es_err error = is_wanted ? esi_edge_watch(n->watch.descriptor) : ES_OK;
    if (error == ES_OK)
        error = esi_fd_watch_set(&n->watch, wanted);
    if (error != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_leave();
}

void esi_notifier_arm(struct esi_notifier *n)
{
    struct esi_process *self = esi_enter_here();
    pthread_mutex_lock(&n->watch.descriptor->lock);
    struct esi_message *message = n->message;
    const bool is_armed = message || esi_message_copy_here(es_from_atom(notification), &message) == ES_OK;
    if (is_armed) {
        message->to = self->id;
        atomic_store_explicit(&n->message, message, memory_order_relaxed); /* relaxed: under the lock */
    }
    pthread_mutex_unlock(&n->watch.descriptor->lock);
    if (!is_armed)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_leave_here();
}

bool esi_notifier_is_armed(struct esi_notifier *n)
{
    if (n->message)
        return true;
    /* The event that has taken the message sends it before it releases the lock. */
    esi_enter_here();
    pthread_mutex_lock(&n->watch.descriptor->lock);
    pthread_mutex_unlock(&n->watch.descriptor->lock);
    esi_leave_here();
    return false;
}

void esi_notifier_report_hangup(struct esi_notifier *n, es_pid receiver, es_term message)
{
    struct esi_message *copy;
    struct esi_process *self = esi_enter();
    if (esi_message_copy(message, &copy) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    copy->to = receiver.id;
    pthread_mutex_lock(&n->watch.descriptor->lock);
    esi_assert(!n->hangup);
    n->hangup = copy;
    notifier_ready(n);
    pthread_mutex_unlock(&n->watch.descriptor->lock);
    esi_leave();
}

void esi_notifier_fire(struct esi_notifier *n)
{
    esi_enter();
    pthread_mutex_lock(&n->watch.descriptor->lock);
    notifier_ready(n);
    pthread_mutex_unlock(&n->watch.descriptor->lock);
    esi_leave();
}

es_ref esi_notifier_remind(int64_t time_ms)
{
    es_ref timer;
    if (esi_remind_try(time_ms, ES_T(notification), &timer) != ES_OK)
        esi_end_with(esi_enter(), es_from_atom(es_am_system_limit));
    return timer;
}

es_term esi_notification(void)
{
    return es_from_atom(notification);
}

bool esi_is_notification(es_term message)
{
    return es_is(message, notification);
}
