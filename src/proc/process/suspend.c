/* suspend.c - es_suspend() and es_resume(): a process keeps another one from running user code.
 *
 * Both processes have an attachment with a count. The caller has SUSPENDS, under the suspended process's pid
 * id. The suspended process has SUSPENDED_BY, under the caller's pid id. The process that ends first tells
 * the other. The caller's attachment is made before the signal is sent. If the caller ends before the signal
 * arrives, the attachment takes the suspension back: signals between two processes keep their order. The
 * worker thread sees to it that a process with a suspend_count does not run. */
#include "proc/call/call.h"
#include "proc/process/end_state.h"
#include "proc/process/process.h"
#include "proc/process/signalled.h"
#include "proc/schedule/schedule.h"

struct suspension {
    struct esi_attachment attachment;
    uint32_t count;
};

static void resume_send(uint64_t to, uint64_t by, uint64_t count);
static void gone_send(uint64_t to, uint64_t who);

/* ---- the suspended process ---- */

static void suspended_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)reason;
    gone_send(attachment->node.key.b, self->id);
    esi_attachment_free(attachment, sizeof(struct suspension));
}

static const struct esi_attachment_kind suspended_kind = {"suspended_by", ESI_ATTACHMENT_SUSPENDED_BY,
                                                          suspended_ended};

/* Adds one suspension by the process `by`; false: no memory. */
static bool suspended_add(struct esi_process *self, uint64_t by)
{
    struct suspension *s = (struct suspension *)esi_attachment_find(self, ESI_ATTACHMENT_SUSPENDED_BY, by);
    if (!s) {
        s = esi_attachment_new(sizeof *s);
        if (!s)
            return false;
        esi_attachment_insert(self, &s->attachment, &suspended_kind, by);
    }
    s->count++;
    self->suspend_count++;
    return true;
}

static void suspend_nobody(struct esi_message *signal)
{
    esi_answer(signal, es_from_atom(es_am_noproc));
}

/* words: the caller, the reference (call.h). */
static void suspend_arrive(struct esi_process *self, struct esi_message *signal)
{
    if (esi_process_is_doomed(self)) {
        suspend_nobody(signal);
        return;
    }
    bool is_noted = suspended_add(self, signal->words[0]);
    esi_answer(signal, es_from_atom(is_noted ? es_am_true : es_am_system_limit));
}

static const struct esi_signal_kind suspend_kind = {"suspend", suspend_arrive, suspend_nobody, NULL};

/* words: the suspending process, how many suspensions end (UINT64_MAX: all). */
static void resume_arrive(struct esi_process *self, struct esi_message *signal)
{
    struct suspension *s =
        (struct suspension *)esi_attachment_find(self, ESI_ATTACHMENT_SUSPENDED_BY, signal->words[0]);
    if (s) {
        uint32_t less = signal->words[1] < s->count ? (uint32_t)signal->words[1] : s->count;
        s->count -= less;
        esi_assert(less <= self->suspend_count);
        self->suspend_count -= (uint16_t)less;
        if (!s->count) {
            esi_attachment_remove(self, &s->attachment);
            esi_attachment_free(s, sizeof *s);
        }
    }
    esi_message_free(signal);
}

static const struct esi_signal_kind resume_kind = {"resume", resume_arrive, NULL, NULL};

/* ---- the suspending process ---- */

static void suspends_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)reason;
    resume_send(attachment->node.key.b, self->id, UINT64_MAX);
    esi_attachment_free(attachment, sizeof(struct suspension));
}

static const struct esi_attachment_kind suspends_kind = {"suspends", ESI_ATTACHMENT_SUSPENDS, suspends_ended};

static void suspends_less(struct esi_process *self, struct suspension *s)
{
    if (--s->count)
        return;
    esi_attachment_remove(self, &s->attachment);
    esi_attachment_free(s, sizeof *s);
}

/* words: the process that has ended. */
static void gone_arrive(struct esi_process *self, struct esi_message *signal)
{
    struct esi_attachment *attachment = esi_attachment_find(self, ESI_ATTACHMENT_SUSPENDS, signal->words[0]);
    if (attachment) {
        esi_attachment_remove(self, attachment);
        esi_attachment_free(attachment, sizeof(struct suspension));
    }
    esi_message_free(signal);
}

static const struct esi_signal_kind gone_kind = {"suspended_is_gone", gone_arrive, NULL, NULL};

/* Without memory the signal is not sent. Then a process stays suspended for ever, or a count stays for a
 * process that has ended. This is accepted: it does less harm than a wait for a block of 80 bytes. */
static void send_two(const struct esi_signal_kind *kind, uint64_t to, uint64_t first, uint64_t second)
{
    struct esi_message *signal = esi_message_new(2 * sizeof(uint64_t));
    if (!signal)
        return;
    signal->kind = kind;
    signal->words[0] = first;
    signal->words[1] = second;
    esi_signal_send(to, signal);
}

static void resume_send(uint64_t to, uint64_t by, uint64_t count)
{
    send_two(&resume_kind, to, by, count);
}

static void gone_send(uint64_t to, uint64_t who)
{
    send_two(&gone_kind, to, who, 0);
}

static struct suspension *suspends_more(struct esi_process *self, uint64_t id)
{
    struct suspension *s = (struct suspension *)esi_attachment_find(self, ESI_ATTACHMENT_SUSPENDS, id);
    if (!s) {
        s = esi_attachment_new(sizeof *s);
        if (!s)
            return NULL;
        esi_attachment_insert(self, &s->attachment, &suspends_kind, id);
    }
    s->count++;
    return s;
}

/* The attachment may be gone meanwhile, if the other process has ended. */
static void suspends_undo(struct esi_process *self, uint64_t id)
{
    struct suspension *s = (struct suspension *)esi_attachment_find(self, ESI_ATTACHMENT_SUSPENDS, id);
    if (s)
        suspends_less(self, s);
}

static es_err suspend(struct esi_process *self, uint64_t id)
{
    struct esi_message *signal = esi_request_new(&suspend_kind);
    if (!signal)
        return ES_ENOMEM;
    if (!suspends_more(self, id)) {
        esi_message_free(signal);
        return ES_ENOMEM;
    }
    es_term answer;
    es_err error = esi_ask(self, id, signal, &answer);
    if (error == ES_OK && es_is(answer, es_am_true))
        return ES_OK;
    suspends_undo(self, id);
    if (error == ES_OK && es_is(answer, es_am_noproc))
        esi_badarg(self, "suspend");
    return error == ES_OK ? ES_ENOMEM : error;
}

es_err es_suspend(es_pid pid)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return ES_ENOPROC;
    if (pid.node || es_pid_is_none(pid) || pid.id == self->id)
        esi_badarg(self, "suspend");
    esi_note_signal(self);
    es_err error = suspend(self, pid.id);
    if (error != ES_OK)
        esi_fail(self, error, "suspend: %s", es_strerror(error));
    esi_charge(self, 4);
    esi_leave();
    return error;
}

es_err es_resume(es_pid pid)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return ES_ENOPROC;
    struct suspension *s =
        pid.node ? NULL : (struct suspension *)esi_attachment_find(self, ESI_ATTACHMENT_SUSPENDS, pid.id);
    if (!s)
        esi_badarg(self, "resume");
    struct esi_message *signal = esi_message_new(2 * sizeof(uint64_t));
    if (!signal) {
        es_err error = esi_fail(self, ES_ENOMEM, "resume: no memory");
        esi_leave();
        return error;
    }
    suspends_less(self, s);
    signal->kind = &resume_kind;
    signal->words[0] = self->id;
    signal->words[1] = 1;
    esi_note_signal(self);
    esi_signal_send(pid.id, signal);
    esi_charge(self, 1);
    esi_leave();
    return ES_OK;
}
