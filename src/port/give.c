/* give.c - gives a descriptor to another process.
 *
 * The owner itself records which descriptors it owns, so a signal brings the descriptor to the new owner.
 * Messages of active mode that the old owner has not received follow the signal. Meanwhile the descriptor is
 * held: no data is read, so no new message overtakes the old ones. */
#include <engset/port.h>

#include "port/descriptor.h"
#include "port/stream.h"
#include "proc/mailbox/message.h"
#include "proc/mailbox/send.h"
#include "proc/process/own.h"
#include "proc/process/signalled.h"
#include "proc/schedule/schedule.h"

/* Ends the hold: the messages were passed on, or never will be, since the old owner ends. */
static void give_release(struct esi_process *self, struct esi_descriptor *d)
{
    bool was_held = false;
    pthread_mutex_lock(&d->lock);
    struct esi_stream *s = atomic_load_explicit(&d->stream, memory_order_relaxed);
    if (s && s->holder == self->id) {
        s->holder = 0;
        was_held = true;
    }
    pthread_mutex_unlock(&d->lock);
    if (was_held)
        esi_stream_ready(d);
}

/* Exit hook: the old owner is ended while it passes messages on. */
static void give_let_go(void *descriptor)
{
    struct esi_process *self = esi_enter();
    give_release(self, descriptor);
    esi_leave();
}

/* Must `d` be held? Yes, if the old owner may have messages to pass on. */
static bool must_be_held(struct esi_process *self, struct esi_descriptor *d)
{
    return esi_descriptor_is_of(d, self) && atomic_load_explicit(&d->stream, memory_order_relaxed);
}

/* Makes `owner` the owner of `d`. `holder`: the process that holds it, or 0. */
static void change_owner(struct esi_descriptor *d, uint64_t owner, uint64_t holder)
{
    pthread_mutex_lock(&d->lock);
    struct esi_stream *s = atomic_load_explicit(&d->stream, memory_order_relaxed);
    if (s && holder)
        s->holder = holder;
    atomic_store_explicit(&d->owner, owner, memory_order_relaxed);
    pthread_mutex_unlock(&d->lock);
}

/* The signal that brings a descriptor to its new owner. */
static void given_arrives(struct esi_process *self, struct esi_message *signal)
{
    const esi_claim claim = signal->words[0];
    esi_message_free(signal);
    if (esi_own_claim(self, claim) == ES_OK)
        return;
    esi_close_claim(claim);
    esi_process_doom(self, es_from_atom(es_am_system_limit));
}

static void given_to_nobody(struct esi_message *signal)
{
    const esi_claim claim = signal->words[0];
    esi_message_free(signal);
    esi_close_claim(claim);
}

static const struct esi_signal_kind given_kind = {
    .name = "descriptor_given", .arrive = given_arrives, .nobody = given_to_nobody};

ES_ATOMS(tcp, tcp_closed, tcp_error, tcp_passive);

/* Sends one message on. It was bounded when it first came, so it does not count against the message limit.
 * Without memory the old owner ends: data is lost, and its links must learn of that. */
static void give_pass(es_pid to, es_term message)
{
    struct esi_message *block;
    struct esi_process *self = esi_enter();
    if (esi_message_copy(message, &block) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_send_uncounted(to.id, block);
    esi_note_signal(self);
    esi_charge(self, 4);
    esi_leave();
}

/* Passes on the messages that the old owner has not received. Runs outside the runtime, as any receive. */
static void give_pass_on(int fd, es_pid to)
{
    es_term data;
    for (bool more = true; more;) {
        es_receive {
            es_case(ES_TUPLE(tcp, fd, &data))
                give_pass(to, es_lend(ES_TUPLE(tcp, fd, data)));
            es_case(ES_TUPLE(tcp_passive, fd))
                give_pass(to, es_lend(ES_TUPLE(tcp_passive, fd)));
            es_case(ES_TUPLE(tcp_error, fd, &data))
                give_pass(to, es_lend(ES_TUPLE(tcp_error, fd, data)));
            es_case(ES_TUPLE(tcp_closed, fd))
                give_pass(to, es_lend(ES_TUPLE(tcp_closed, fd)));
            es_after(0)
                more = false;
        }
    }
}

/* The inbox is closed before any process is notified. relaxed: that signal orders the close before this read. */
static bool is_alive(es_pid pid)
{
    struct esi_process *p = pid.node ? NULL : esi_process_slot(pid.id);
    return p && pid.id && atomic_load_explicit(&p->inbox, memory_order_relaxed) != ESI_INBOX_CLOSED &&
           esi_process_is(p, pid.id);
}

/* Creates the signal when nothing else can fail. If `d` must be held, give_let_go() is registered first, in
 * case this process is ended. If `pid` is the calling process, returns ES_OK without a signal. */
static es_err begin_to_give(struct esi_process *self, int fd, struct esi_descriptor *d, es_pid pid,
                            struct esi_message **out)
{
    *out = NULL;
    if (pid.id == self->id && !pid.node)
        return ES_OK;
    if (!is_alive(pid))
        return esi_fail(self, ES_ENOPROC, "fd_give: no such process on this node");
    struct esi_message *signal = esi_message_new(sizeof(uint64_t));
    if (!signal || (must_be_held(self, d) && esi_own(self, d, give_let_go) != ES_OK)) {
        if (signal)
            esi_message_free(signal);
        return esi_fail(self, ES_ENOMEM, "fd_give: %s", es_strerror(ES_ENOMEM));
    }
    const esi_claim claim = esi_take_claim(self, fd);
    if (!claim) {
        esi_disown(self, d, give_let_go);
        esi_message_free(signal);
        return esi_fail(self, ES_ENOTFOUND, "fd_give: descriptor %d is not this process's", fd);
    }
    signal->kind = &given_kind;
    signal->words[0] = claim;
    *out = signal;
    return ES_OK;
}

/* The order is: hold `d`; make the new owner its owner, so that it can act on the messages; pass the messages
 * on; end the hold. */
static void give_give(struct esi_process *self, struct esi_descriptor *d, es_pid pid,
                      struct esi_message *signal)
{
    bool is_held = must_be_held(self, d);
    const int fd = esi_claim_fd(signal->words[0]);
    if (esi_descriptor_is_of(d, self))
        change_owner(d, pid.id, is_held ? self->id : 0);
    esi_signal_send(pid.id, signal);
    if (!is_held)
        return;
    esi_leave();
    give_pass_on(fd, pid);
    esi_enter();
    esi_disown(self, d, give_let_go);
    give_release(self, d);
}

es_err es_fd_give(int fd, es_pid pid)
{
    struct esi_process *self;
    struct esi_message *signal;
    es_err error = esi_fd_enter("fd_give", &self);
    if (error != ES_OK)
        return error;
    struct esi_descriptor *d = esi_descriptor_find(fd);
    esi_note_signal(self);
    error = begin_to_give(self, fd, d, pid, &signal);
    if (signal)
        give_give(self, d, pid, signal);
    esi_charge(self, 4);
    esi_leave();
    return error;
}
