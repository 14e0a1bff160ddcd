/* link_table.c - what a carrier knows of the links that go through its connection.
 *
 * A tie has the state that the local half of the link has (link/link.c), so that it goes when that half does.
 * */
#include "cluster/signal/link_table.h"

#include <engset/match.h>
#include "base/list.h"
#include "cluster/conn/control.h"
#include "cluster/conn/connection_table.h"
#include "link/remote.h"
#include "proc/mailbox/deliver.h"
#include "proc/mailbox/signal.h"
#include "proc/process/attachment.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"

ES_ATOMS(signal_);

struct tie {
    struct esi_attachment attachment;
    uint64_t local;
    es_pid far;
    struct esi_message *exit; /* the signal `noconnection`: the end of a connection needs no memory */
    uint64_t unlink_id;       /* the local process has unlinked, and waits for the answer; 0: linked */
    bool is_overdue;          /* esi_tie_expire_unlinks() has seen that unlink */
};

/* In front of the message to the carrier, if there is one. */
struct note {
    uint64_t what, local, id;
    es_pid far;
    bool is_from_there;
};
enum { NOTE_WORDS = (sizeof(struct note) + 7) / 8 };

static uint64_t key_of(uint64_t local, es_pid far)
{
    return esi_remote_key((es_pid){esi_remote_key(far) ^ local, far.node, far.creation});
}

static void tie_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    struct tie *tie = (struct tie *)(void *)attachment;
    (void)self, (void)reason;
    esi_signal_send(tie->local, tie->exit);
    if (tie->unlink_id) /* without memory the local half stays as it is, and has no effect */
        (void)!esi_remote_unlink_ack_arrives(tie->far, tie->local, tie->unlink_id);
    esi_attachment_free(attachment, sizeof(struct tie));
}

static const struct esi_attachment_kind tie_kind = {
    .name = "tie", .order = ESI_ATTACHMENT_REMOTE_LINK, .ended = tie_ended};

void esi_tie_end_all(void)
{
    const struct esi_key first = {ESI_ATTACHMENT_REMOTE_LINK, 0};
    struct esi_process *self = esi_enter();
    struct esi_map_node *node;
    while ((node = esi_map_next_after(&self->attachments, first)) &&
           node->key.a == ESI_ATTACHMENT_REMOTE_LINK) {
        struct esi_attachment *attachment = ESI_CONTAINER_OF(node, struct esi_attachment, node);
        esi_attachment_remove(self, attachment);
        tie_ended(self, attachment, es_none());
        esi_charge(self, 1);
    }
    esi_leave();
}

static void forget(struct esi_process *self, struct tie *tie)
{
    esi_attachment_remove(self, &tie->attachment);
    esi_message_free(tie->exit);
    esi_attachment_free(tie, sizeof *tie);
}

void esi_tie_expire_unlinks(void)
{
    struct esi_key key = {ESI_ATTACHMENT_REMOTE_LINK, 0};
    struct esi_process *self = esi_enter();
    struct esi_map_node *node;
    while ((node = esi_map_next_after(&self->attachments, key)) &&
           node->key.a == ESI_ATTACHMENT_REMOTE_LINK) {
        struct tie *tie = (struct tie *)(void *)ESI_CONTAINER_OF(node, struct esi_attachment, node);
        key = node->key;
        if (tie->unlink_id && !tie->is_overdue)
            tie->is_overdue = true;
        else if (tie->unlink_id &&
                 esi_remote_unlink_ack_arrives(tie->far, tie->local, tie->unlink_id) == ES_OK)
            forget(self, tie);
        esi_charge(self, 1);
    }
    esi_leave();
}

static void tie_make(struct esi_process *self, const struct note *note)
{
    struct tie *tie = esi_attachment_new(sizeof *tie);
    if (tie && esi_remote_exit_new(note->far, es_from_atom(es_am_noconnection), &tie->exit) != ES_OK) {
        esi_attachment_free(tie, sizeof *tie);
        tie = NULL;
    }
    if (!tie) { /* the end of the connection would not be told: so the connection ends now */
        (void)!esi_remote_exit_arrives(note->far, note->local, es_from_atom(es_am_noconnection));
        esi_process_doom(self, es_from_atom(es_am_noconnection));
        return;
    }
    tie->local = note->local;
    tie->far = note->far;
    tie->unlink_id = 0;
    esi_attachment_insert(self, &tie->attachment, &tie_kind, key_of(note->local, note->far));
}

static void tie_note(struct esi_process *self, const struct note *note)
{
    struct tie *tie = (struct tie *)(void *)esi_attachment_find(self, ESI_ATTACHMENT_REMOTE_LINK,
                                                                key_of(note->local, note->far));
    switch ((enum esi_remote_link)note->what) {
    case ESI_REMOTE_LINK:
        if (!tie)
            tie_make(self, note);
        else if (!note->is_from_there)
            tie->unlink_id = 0;
        return;
    case ESI_REMOTE_UNLINK:
        if (tie) {
            tie->unlink_id = note->id;
            tie->is_overdue = false;
        }
        return;
    case ESI_REMOTE_UNLINK_ACK:
        if (tie && tie->unlink_id == (note->is_from_there ? note->id : 0))
            forget(self, tie);
        return;
    case ESI_REMOTE_EXIT:
        if (tie)
            forget(self, tie);
    }
}

es_err esi_tie_answer_unlink(uint64_t from, es_pid to, uint64_t id)
{
    struct esi_process *self = esi_enter();
    const es_err error = esi_remote_unlink_ack_arrives(to, from, id);
    if (error == ES_OK)
        tie_note(self, &(struct note){ESI_REMOTE_UNLINK_ACK, from, id, to, true});
    esi_leave();
    return error;
}

static void note_arrives(struct esi_process *self, struct esi_message *signal)
{
    tie_note(self, (const struct note *)(const void *)signal->words);
    if (es_is_none(signal->term)) {
        esi_message_free(signal);
        return;
    }
    signal->kind = NULL;
    esi_deliver(self, signal);
}

/* The connection was lost before the signal could go. */
static void note_meets_nobody(struct esi_message *signal)
{
    const struct note *note = (const struct note *)(const void *)signal->words;
    if (!note->is_from_there && note->what == ESI_REMOTE_LINK)
        (void)!esi_remote_exit_arrives(note->far, note->local, es_from_atom(es_am_noconnection));
    if (!note->is_from_there && note->what == ESI_REMOTE_UNLINK)
        (void)!esi_remote_unlink_ack_arrives(note->far, note->local, note->id);
    esi_message_free(signal);
}

static const struct esi_signal_kind note_kind = {"tie", note_arrives, note_meets_nobody, NULL};

static void send_note(uint64_t carrier, struct note note, es_term message)
{
    struct esi_message *signal = NULL;
    es_err error = ES_OK;
    if (es_is_none(message))
        signal = esi_message_new(NOTE_WORDS * sizeof(uint64_t));
    else
        error = esi_message_copy_behind(NOTE_WORDS * sizeof(uint64_t), message, &signal);
    if (!signal || error != ES_OK) {
        esi_route_fail(carrier);
        return;
    }
    *(struct note *)(void *)signal->words = note;
    signal->kind = &note_kind;
    esi_signal_send(carrier, signal);
}

void esi_tie_noted(uint64_t carrier, enum esi_remote_link what, es_pid from, uint64_t to, uint64_t id)
{
    send_note(carrier, (struct note){what, to, id, from, true}, es_none());
}

void esi_tie_linked(enum esi_remote_link what, uint64_t from, es_pid to, uint64_t id, es_term reason)
{
    es_pid local = {from, 0, 0};
    uint64_t carrier = esi_route_find(esi_atom_of_index(to.node)).id;
    struct note note = {what, from, id, to, false};
    switch (what) {
    case ESI_REMOTE_LINK:
        send_note(carrier, note, es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_LINK, local, to))));
        return;
    case ESI_REMOTE_UNLINK:
        send_note(carrier, note, es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_UNLINK, id, local, to))));
        return;
    case ESI_REMOTE_UNLINK_ACK:
        send_note(carrier, note, es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_UNLINK_ACK, id, local, to))));
        return;
    case ESI_REMOTE_EXIT:
        send_note(carrier, note,
                  es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_PAYLOAD_EXIT, local, to), reason)));
    }
}
