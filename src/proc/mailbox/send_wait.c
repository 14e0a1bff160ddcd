/* send_wait.c - es_send_wait(): a sender waits until the receiver's mailbox has room. room.c has the rules,
 * and the receiver's side. */
#include "proc/mailbox/send_wait.h"

#include "base/probe.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/call/shortcut.h"
#include "proc/node/hooks.h"
#include "proc/mailbox/room.h"
#include "proc/mailbox/send.h"
#include "proc/process/misuse.h"
#include "proc/process/process.h"
#include "proc/process/signalled.h"
#include "proc/schedule/schedule.h"

struct asking_attachment {
    struct esi_attachment attachment; /* held by the sender; the key is the receiver */
    uint64_t reference, deadline_ns;
};

/* If there is no memory for the signal, a waiting sender may lose its turn until the next message leaves the
 * mailbox. */
static void send_wait_tell_to_forget(uint64_t receiver, uint64_t reference)
{
    struct esi_message *signal = esi_message_new(sizeof(uint64_t));
    if (!signal)
        return;
    signal->kind = &esi_room_forget_kind;
    signal->words[0] = reference;
    esi_signal_send(receiver, signal);
}

static void asking_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self, (void)reason;
    send_wait_tell_to_forget(attachment->node.key.b, ((struct asking_attachment *)attachment)->reference);
    esi_attachment_free(attachment, sizeof(struct asking_attachment));
}

static const struct esi_attachment_kind asking_kind = {"asks_for_room", ESI_ATTACHMENT_ASKS_FOR_ROOM,
                                                       asking_ended};

/* I4. A chain that changes while it is followed may be long. The number of processes limits the steps, since
 * a cycle cannot have more members. */
static bool closes_a_circle(struct esi_process *self, uint64_t to)
{
    for (int64_t steps = esi_table_count(); steps >= 0; steps--) {
        struct esi_process *p = esi_process_slot(to);
        if (!p || !esi_process_is(p, to) || esi_room_has_any(p))
            return false;
        if (p == self)
            return true;
        to = atomic_load_explicit(&p->waits_for, memory_order_seq_cst);
        if (!to)
            return false;
    }
    return false;
}

/* Waits until the receiver answers that there was room. ES_OK, ES_ETIMEOUT, ES_ECLOSED, ES_EDEADLK,
 * ES_ENOMEM. */
static es_err wait_for_room(struct esi_process *self, uint64_t to, uint64_t deadline_ns)
{
    /* I4. relaxed: written by this process. */
    esi_assert(atomic_load_explicit(&self->waits_for, memory_order_relaxed) == to);
    struct asking_attachment *asking = esi_attachment_new(sizeof *asking);
    struct esi_message *question = asking ? esi_request_new(&esi_room_ask_kind) : NULL;
    if (!question) {
        if (asking)
            esi_attachment_free(asking, sizeof *asking);
        return ES_ENOMEM;
    }
    uint64_t reference = asking->reference = esi_reference_next();
    asking->deadline_ns = deadline_ns;
    esi_attachment_insert(self, &asking->attachment, &asking_kind, to);
    es_term answer = es_none();
    es_err error = esi_ask_until(self, to, question, reference, deadline_ns, closes_a_circle, &answer);
    esi_attachment_remove(self, &asking->attachment);
    esi_attachment_free(asking, sizeof *asking);
    if (error != ES_OK) {
        send_wait_tell_to_forget(to, reference);
        return error;
    }
    return es_is(answer, es_am_ok) ? ES_OK : es_is(answer, es_am_noproc) ? ES_ECLOSED : ES_ENOMEM;
}

static es_err take_place_in_time(struct esi_process *self, struct esi_process *p, uint64_t to,
                                 int64_t timeout_ms)
{
    enum esi_room room = esi_room_take(p, to);
    uint64_t deadline_ns = room == ESI_ROOM_NONE ? esi_deadline_in_ms(timeout_ms) : 0; /* reads the clock */
    while (room == ESI_ROOM_NONE) {
        if (timeout_ms == 0)
            return ES_ETIMEOUT;
        atomic_store_explicit(&self->waits_for, to, memory_order_seq_cst);
        es_err error = closes_a_circle(self, to) ? ES_EDEADLK : wait_for_room(self, to, deadline_ns);
        atomic_store_explicit(&self->waits_for, 0, memory_order_seq_cst);
        if (error != ES_OK)
            return error;
        room = esi_room_take(p, to);
    }
    return room == ESI_ROOM_TAKEN ? ES_OK : ES_ECLOSED;
}

/* Sends the message. Its place is reserved, or it needs none. */
static es_err send_counted(struct esi_process *p, uint64_t to, es_term term, bool is_counted)
{
    struct esi_message *message;
    es_err error = esi_message_copy(term, &message);
    if (error == ES_OK) {
        message->is_counted = is_counted;
        esi_probe(POST, 0, to, (uintptr_t)message);
        if (esi_signal_push(to, message))
            return ES_OK;
        esi_message_free(message);
        error = ES_ECLOSED;
    }
    if (is_counted && esi_room_give_back(p, to))
        send_wait_tell_to_forget(to, 0); /* another sender may have asked while this one held the place */
    return error;
}

static es_err send_wait(struct esi_process *self, uint64_t to, es_term term, int64_t timeout_ms)
{
    struct esi_process *p = esi_process_slot(to);
    if (!p || !esi_process_is(p, to))
        return ES_ECLOSED;
    const uint32_t flags = atomic_load_explicit(&p->flags, memory_order_relaxed);
    bool is_limited = p != self && flags & ESI_FLAG_LIMITED;
    if (flags & ESI_FLAG_PROXY)
        esi_shortcut_hooks.sends(self);
    es_err error = is_limited ? take_place_in_time(self, p, to, timeout_ms) : ES_OK;
    return error == ES_OK ? send_counted(p, to, term, is_limited) : error;
}

/* `to` is a pid, a name, ES_VIA() or {Name, Node} of this node. */
static es_err send_wait_to(struct esi_process *self, es_term to, es_term term, int64_t timeout_ms)
{
    es_pid pid;
    es_atom name, node;
    if (es_get_pid(to, &pid))
        return send_wait(self, pid.id, term, timeout_ms);
    uint64_t id;
    if (es_get_atom(to, &name) || es_match(to, ES_TUPLE(&name, &node)))
        id = esi_name_resolve(es_from_atom(name), esi_id_by_name(name), timeout_ms);
    else if (esi_is_via(to))
        id = esi_name_resolve(to, esi_id_by_via(to), timeout_ms);
    else
        esi_badarg(self, "send_wait");
    return id ? send_wait(self, id, term, timeout_ms) : ES_ENAME;
}

static const char *why(es_err error)
{
    switch (error) {
    case ES_ECLOSED:
        return "no such process, or it has exited";
    case ES_ENAME:
        return "no process has that name";
    case ES_ETIMEOUT:
        return "its mailbox stayed full until the timeout (message_limit)";
    case ES_EDEADLK:
        return "it is itself blocked on a full mailbox, in a cycle with the caller";
    default:
        return es_strerror(error);
    }
}

es_err esi_send_wait_local(struct esi_process *self, es_term to, es_term message, int64_t timeout_ms)
{
    char whom[64];
    if (timeout_ms < 0 && timeout_ms != ES_INFINITY)
        esi_badarg(self, "send_wait");
    esi_note_signal(self);
    es_err error = send_wait_to(self, to, message, timeout_ms);
    if (error == ES_EINVAL)
        esi_misuse_term(self, "send_wait");
    if (error != ES_OK) {
        es_print(whom, sizeof whom, to);
        esi_fail(self, error, "send_wait: %s: %s", whom, why(error));
    }
    return error;
}

es_err esi_send_wait(es_term to, es_term message, int64_t timeout_ms)
{
    if (esi_is_remote(to))
        return esi_remote_hooks.send ? esi_remote_hooks.send(to, message, timeout_ms) : ES_OK;
    struct esi_process *self = esi_enter();
    if (!self)
        return esi_fail(NULL, ES_ENOPROC,
                        "send_wait: called in a thread outside the runtime: es_try_call() waits there until "
                        "the receiver has handled the request");
    const es_err error = esi_send_wait_local(self, to, message, timeout_ms);
    esi_charge(self, ESI_REDUCTIONS_A_SEND_WAIT);
    esi_leave();
    return error;
}

bool esi_send_waits_for(struct esi_process *p, uint64_t receiver, uint64_t *deadline_ns)
{
    const struct esi_attachment *asking = esi_attachment_find(p, ESI_ATTACHMENT_ASKS_FOR_ROOM, receiver);
    if (asking)
        *deadline_ns = ((const struct asking_attachment *)asking)->deadline_ns;
    return asking != NULL;
}
