/* link_table.c - records the remote links of one connection, in its connection process.
 *
 * An entry mirrors the state of the local half of the link (link/link.c), and is removed when that half is.
 * Model: models/remote_link.pml. */
#include "cluster/signal/link_table.h"

#include <engset/match.h>
#include "base/assert.h"
#include "base/list.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/control.h"
#include "link/remote.h"
#include "proc/mailbox/deliver.h"
#include "proc/mailbox/signal.h"
#include "proc/process/attachment.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"

ES_ATOMS(signal_);

struct entry {
    struct esi_attachment attachment;
    uint64_t local;
    es_pid remote;
    struct esi_message *exit; /* the signal `noconnection`: the end of a connection needs no memory */
    uint64_t unlink_id;       /* the local process has unlinked, and waits for the answer; 0: linked */
    bool is_overdue;          /* esi_link_table_expire_unlinks() has seen that unlink */
};

/* A change of the table. It precedes the term, if any, in a signal to the connection process. */
struct note {
    uint64_t what, local, id;
    es_pid remote;
    bool is_from_peer;
};
enum { NOTE_WORDS = (sizeof(struct note) + 7) / 8 };

static uint64_t key_of(uint64_t local, es_pid remote)
{
    return esi_remote_key((es_pid){esi_remote_key(remote) ^ local, remote.node, remote.creation});
}

static void entry_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    struct entry *entry = (struct entry *)(void *)attachment;
    (void)self, (void)reason;
    esi_assert(entry->exit);
    esi_signal_send(entry->local, entry->exit);
    if (entry->unlink_id) /* without memory the local half stays as it is, and has no effect */
        (void)!esi_remote_unlink_ack_arrives(entry->remote, entry->local, entry->unlink_id);
    esi_attachment_free(attachment, sizeof(struct entry));
}

static const struct esi_attachment_kind entry_kind = {
    .name = "remote link", .order = ESI_ATTACHMENT_REMOTE_LINK, .ended = entry_ended};

void esi_link_table_end_all(void)
{
    const struct esi_key first = {ESI_ATTACHMENT_REMOTE_LINK, 0};
    struct esi_process *self = esi_enter();
    struct esi_map_node *node;
    while ((node = esi_map_next_after(&self->attachments, first)) &&
           node->key.a == ESI_ATTACHMENT_REMOTE_LINK) {
        struct esi_attachment *attachment = ESI_CONTAINER_OF(node, struct esi_attachment, node);
        esi_attachment_remove(self, attachment);
        entry_ended(self, attachment, es_none());
        esi_charge(self, 1);
    }
    esi_leave();
}

static void entry_remove(struct esi_process *self, struct entry *entry)
{
    esi_attachment_remove(self, &entry->attachment);
    esi_message_free(entry->exit);
    esi_attachment_free(entry, sizeof *entry);
}

void esi_link_table_expire_unlinks(void)
{
    struct esi_key key = {ESI_ATTACHMENT_REMOTE_LINK, 0};
    struct esi_process *self = esi_enter();
    struct esi_map_node *node;
    while ((node = esi_map_next_after(&self->attachments, key)) &&
           node->key.a == ESI_ATTACHMENT_REMOTE_LINK) {
        struct entry *entry = (struct entry *)(void *)ESI_CONTAINER_OF(node, struct esi_attachment, node);
        key = node->key;
        if (entry->unlink_id && !entry->is_overdue)
            entry->is_overdue = true;
        else if (entry->unlink_id &&
                 esi_remote_unlink_ack_arrives(entry->remote, entry->local, entry->unlink_id) == ES_OK)
            entry_remove(self, entry);
        esi_charge(self, 1);
    }
    esi_leave();
}

static void entry_add(struct esi_process *self, const struct note *note)
{
    struct entry *entry = esi_attachment_new(sizeof *entry);
    if (entry && esi_remote_exit_new(note->remote, es_from_atom(es_am_noconnection), &entry->exit) != ES_OK) {
        esi_attachment_free(entry, sizeof *entry);
        entry = NULL;
    }
    if (!entry) { /* a later loss could not be reported, so the connection ends now */
        (void)!esi_remote_exit_arrives(note->remote, note->local, es_from_atom(es_am_noconnection));
        esi_process_doom(self, es_from_atom(es_am_noconnection));
        return;
    }
    entry->local = note->local;
    entry->remote = note->remote;
    entry->unlink_id = 0;
    esi_attachment_insert(self, &entry->attachment, &entry_kind, key_of(note->local, note->remote));
}

static void entry_update(struct esi_process *self, const struct note *note)
{
    struct entry *entry = (struct entry *)(void *)esi_attachment_find(self, ESI_ATTACHMENT_REMOTE_LINK,
                                                                      key_of(note->local, note->remote));
    switch ((enum esi_remote_link)note->what) {
    case ESI_REMOTE_LINK:
        if (!entry)
            entry_add(self, note);
        else if (!note->is_from_peer)
            entry->unlink_id = 0;
        return;
    case ESI_REMOTE_UNLINK:
        if (entry) {
            entry->unlink_id = note->id;
            entry->is_overdue = false;
        }
        return;
    case ESI_REMOTE_UNLINK_ACK:
        if (entry && entry->unlink_id == (note->is_from_peer ? note->id : 0))
            entry_remove(self, entry);
        return;
    case ESI_REMOTE_EXIT:
        if (entry)
            entry_remove(self, entry);
    }
}

es_err esi_link_table_answer_unlink(uint64_t from, es_pid to, uint64_t id)
{
    struct esi_process *self = esi_enter();
    const es_err error = esi_remote_unlink_ack_arrives(to, from, id);
    if (error == ES_OK)
        entry_update(self, &(struct note){ESI_REMOTE_UNLINK_ACK, from, id, to, true});
    esi_leave();
    return error;
}

static void note_arrives(struct esi_process *self, struct esi_message *signal)
{
    entry_update(self, (const struct note *)(const void *)signal->words);
    if (es_is_none(signal->term)) {
        esi_message_free(signal);
        return;
    }
    signal->kind = NULL;
    esi_deliver(self, signal);
}

/* The connection was lost before its process handled the note. */
static void note_undeliverable(struct esi_message *signal)
{
    const struct note *note = (const struct note *)(const void *)signal->words;
    if (note->what == ESI_REMOTE_LINK)
        (void)!esi_remote_exit_arrives(note->remote, note->local, es_from_atom(es_am_noconnection));
    if (!note->is_from_peer && note->what == ESI_REMOTE_UNLINK)
        (void)!esi_remote_unlink_ack_arrives(note->remote, note->local, note->id);
    esi_message_free(signal);
}

static const struct esi_signal_kind note_kind = {"remote link", note_arrives, note_undeliverable, NULL};

static void send_note(uint64_t conn, struct note note, es_term message)
{
    struct esi_message *signal = NULL;
    es_err error = ES_OK;
    if (es_is_none(message))
        signal = esi_message_new(NOTE_WORDS * sizeof(uint64_t));
    else
        error = esi_message_copy_behind(NOTE_WORDS * sizeof(uint64_t), message, &signal);
    if (!signal || error != ES_OK) {
        esi_conn_table_fail(conn);
        return;
    }
    *(struct note *)(void *)signal->words = note;
    signal->kind = &note_kind;
    esi_signal_send(conn, signal);
}

void esi_link_table_record(uint64_t conn, enum esi_remote_link what, es_pid from, uint64_t to, uint64_t id)
{
    send_note(conn, (struct note){what, to, id, from, true}, es_none());
}

void esi_link_table_send(enum esi_remote_link what, uint64_t from, es_pid to, uint64_t id, es_term reason)
{
    es_pid local = {from, 0, 0};
    uint64_t conn = esi_conn_table_find(esi_atom_of_index(to.node)).id;
    struct note note = {what, from, id, to, false};
    switch (what) {
    case ESI_REMOTE_LINK:
        send_note(conn, note, es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_LINK, local, to))));
        return;
    case ESI_REMOTE_UNLINK:
        send_note(conn, note, es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_UNLINK, id, local, to))));
        return;
    case ESI_REMOTE_UNLINK_ACK:
        send_note(conn, note, es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_UNLINK_ACK, id, local, to))));
        return;
    case ESI_REMOTE_EXIT:
        send_note(conn, note,
                  es_lend(ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_PAYLOAD_EXIT, local, to), reason)));
    }
}
