/* notify.c - es_notify_fd(): sends a message once when a descriptor is ready.
 *
 * A request is an attachment of its process, and a watch in the descriptor's list (fd.h). An event or a close
 * only sends the request's signal. The process does all the rest when that signal arrives: it finds out what
 * has happened, and either ends the request with a message, or lets it wait again. So no other thread frees a
 * request, and an event needs no memory.
 *
 * I1  While the watch `is_ready`, the signal belongs to the process's inbox. Otherwise it belongs to the
 *     request. The descriptor's lock guards that flag.
 * I2  A signal may outlive its request. It is not freed before it arrives, so no later request has its
 *     address. */
#include <engset/stream.h>

#include <errno.h>
#include "platform/os.h"
#include "port/descriptor.h"
#include "proc/mailbox/deliver.h"
#include "proc/mailbox/send.h"
#include "proc/mailbox/signal.h"
#include "proc/process/end_state.h"
#include "proc/schedule/schedule.h"

struct fd_request {
    struct esi_attachment attachment; /* its id is the descriptor's number */
    struct esi_fd_waiter watch;
    struct esi_message *signal; /* its first word is that number */
    uint64_t process;
    int64_t tag;
    int events;
};

static es_err notify_message_new(int fd, int events, int64_t tag, struct esi_message **out)
{
    return esi_message_copy(es_lend(ES_TUPLE(es_am_fd_ready, fd, events, tag)), out);
}

/* ---------------------------------------------------------------- the end of a request */

static struct fd_request *request_find(struct esi_process *self, int fd)
{
    struct esi_attachment *found = esi_attachment_find(self, ESI_ATTACHMENT_FD_REQUEST, (uint64_t)fd);
    return found ? ESI_CONTAINER_OF(found, struct fd_request, attachment) : NULL;
}

static void request_free(struct fd_request *request)
{
    esi_fd_waiter_leave(&request->watch);
    if (!request->watch.is_ready) /* I1 */
        esi_message_free(request->signal);
    esi_attachment_free(request, sizeof *request);
}

static void request_end(struct esi_process *self, struct fd_request *request)
{
    esi_attachment_remove(self, &request->attachment);
    request_free(request);
}

static void request_process_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self;
    (void)reason;
    request_free(ESI_CONTAINER_OF(attachment, struct fd_request, attachment));
}

static const struct esi_attachment_kind request_kind = {"fd_request", ESI_ATTACHMENT_FD_REQUEST,
                                                        request_process_ended};

/* ---------------------------------------------------------------- events */

/* Any thread, under the descriptor's lock. */
static bool request_send_signal(void *tag)
{
    const struct fd_request *request = tag;
    esi_signal_send(request->process, request->signal);
    return true;
}

/* Returns the events to report. 0: there are none, so the request has its signal again, and waits. */
static int request_check(struct fd_request *request)
{
    struct esi_fd_waiter *watch = &request->watch;
    struct esi_descriptor *d = watch->descriptor;
    /* A close is noted before the number is free. So if none is noted below, these are the events of our
     * file. After a failure there are none, and the poller reports again. */
    struct pollfd one = {.fd = d->fd, .events = (short)request->events};
    int events = esi_os_poll(&one, 1, 0) > 0 ? one.revents : 0;
    const es_err error = esi_descriptor_make(d->fd, &d); /* notices a plain close(2) */
    esi_assert(error == ES_OK);

    pthread_mutex_lock(&d->lock);
    if (watch->was_urgent)
        events |= POLLPRI;
    watch->owes_urgent = false;
    if (watch->is_closed)
        events = POLLNVAL;
    if (events == 0) {
        watch->is_ready = false;
        if (esi_descriptor_watch_once(d) != ES_OK) {
            watch->is_ready = true;
            events = POLLERR;
        }
    }
    pthread_mutex_unlock(&d->lock);
    return events;
}

static void request_signal_arrives(struct esi_process *self, struct esi_message *signal)
{
    const int fd = (int)signal->words[0];
    struct fd_request *request = request_find(self, fd);
    if (!request || request->signal != signal) { /* I2: it was cancelled or replaced */
        esi_message_free(signal);
        return;
    }
    const int code = errno; /* a signal arrives during any call of the process */
    const int events = request_check(request);
    errno = code;
    if (events == 0)
        return;
    struct esi_message *message;
    const es_err error = notify_message_new(fd, events, request->tag, &message);
    request_end(self, request);
    esi_message_free(signal);
    if (error != ES_OK) {
        esi_process_doom(self, es_from_atom(es_am_system_limit));
        return;
    }
    message->to = self->id;
    esi_deliver(self, message);
}

static const struct esi_signal_kind signal_kind = {.name = "fd_ready", .arrive = request_signal_arrives};

/* ---------------------------------------------------------------- making a request */

/* Has the errors of esi_fd_waiter_enter(). */
static es_err request_begin(struct esi_process *self, struct esi_descriptor *d, uint32_t generation,
                            int events, int64_t tag)
{
    struct fd_request *request = esi_attachment_new(sizeof *request);
    if (!request)
        return ES_ENOMEM;
    struct esi_message *signal = esi_message_new(sizeof(uint64_t));
    if (!signal) {
        esi_attachment_free(request, sizeof *request);
        return ES_ENOMEM;
    }
    signal->kind = &signal_kind;
    signal->words[0] = (uint64_t)d->fd;
    *request = (struct fd_request){.signal = signal, .process = self->id, .tag = tag, .events = events};
    request->watch = (struct esi_fd_waiter){.descriptor = d,
                                            .ready = request_send_signal,
                                            .tag = request,
                                            .wanted = esi_fd_wanted(events),
                                            .reports_close = true};
    esi_attachment_insert(self, &request->attachment, &request_kind, (uint64_t)d->fd);
    const es_err error = esi_fd_waiter_enter(&request->watch, generation);
    if (error != ES_OK)
        request_end(self, request);
    else if (events & POLLPRI)
        esi_descriptor_repeat_urgent(d);
    return error;
}

static es_err notify_now(struct esi_process *self, int fd, int events, int64_t tag)
{
    struct esi_message *message;
    const es_err error = notify_message_new(fd, events, tag, &message);
    if (error == ES_OK)
        esi_send_uncounted(self->id, message);
    return error;
}

/* poll(2) comes first, because the poller rejects a descriptor that is always ready. */
static es_err notify_when_ready(struct esi_process *self, int fd, int events, int64_t tag)
{
    struct esi_descriptor *d;
    es_err error = esi_descriptor_make(fd, &d);
    if (error != ES_OK)
        return esi_fd_wait_failed(self, "notify_fd", fd, error);
    /* acquire: as in es_wait_fd(). */
    const uint32_t generation = atomic_load_explicit(&d->generation, memory_order_acquire);
    const int64_t now = esi_fd_poll(self, fd, events);
    if (now < 0)
        return esi_fd_refused(self, "notify_fd", errno);
    error = now > 0 ? notify_now(self, fd, (int)now, tag) : request_begin(self, d, generation, events, tag);
    return error == ES_OK ? ES_OK : esi_fd_wait_failed(self, "notify_fd", fd, error);
}

static es_err notify_replace(struct esi_process *self, int fd, int events, int64_t tag)
{
    struct fd_request *earlier = request_find(self, fd);
    if (earlier)
        request_end(self, earlier);
    if (events & ~ESI_FD_EVENTS)
        return esi_fail(self, ES_EINVAL, "notify_fd: " ESI_FD_EVENTS_RULE);
    if (events == 0 || esi_process_is_ending(self)) /* a destructor receives no message */
        return ES_OK;
    return notify_when_ready(self, fd, events, tag);
}

es_err es_notify_fd(int fd, int events, int64_t tag)
{
    struct esi_process *self;
    es_err error = esi_fd_enter("notify_fd", &self);
    if (error != ES_OK)
        return error;
    error = notify_replace(self, fd, events, tag);
    esi_charge(self, ESI_REDUCTIONS_A_SEND);
    esi_leave();
    return error;
}
