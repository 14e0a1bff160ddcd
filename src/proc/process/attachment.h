/* proc/process/attachment.h - attachments: entries of a process that say what to do when it ends.
 *
 * Links, monitors, aliases, names, groups, descriptors and suspensions are attachments. An attachment is a
 * node in the process's own ordered map, under a key {the kind's order, id}. Only the process itself, or a
 * thread that acts on its behalf, accesses the map. When the process ends, its inbox is closed first. Then
 * each attachment is removed, in the order of keys, and its kind's `ended` is called. */
#ifndef PROC_PROCESS_ATTACHMENT_H
#define PROC_PROCESS_ATTACHMENT_H

#include "base/map.h"
#include "engset/term.h"

struct esi_process;
struct esi_attachment;

struct esi_attachment_kind {
    const char *name;
    /* The high word of the keys: kinds with a lower number are told first. Unique. */
    uint64_t order;
    /* `self` ended with `reason`. The function owns `attachment`, which is no longer in the map. Must not
     * wait or leave the runtime. */
    void (*ended)(struct esi_process *self, struct esi_attachment *attachment, es_term reason);
};

/* The first member of the attachment objects of higher modules. `node.key` is {kind->order, id}. */
struct esi_attachment {
    struct esi_map_node node;
    const struct esi_attachment_kind *kind;
};

/* A bit of the keys that stand for processes of other nodes. No process's id has it. */
#define ESI_REMOTE_KEY (UINT64_C(1) << 63)

/* All orders, in one place so that they are unique. Names and groups are released before links and
 * monitors are told: see the tests of PRC-25 and MON-22. */
enum {
    ESI_ATTACHMENT_NAME = 1,
    ESI_ATTACHMENT_CHAN_WAITER, /* its channels: chan/waiter.h */
    ESI_ATTACHMENT_DESCRIPTOR,
    /* of es_notify_fd(); the key's id is the descriptor's number */
    ESI_ATTACHMENT_FD_REQUEST,
    ESI_ATTACHMENT_NOTIFIER, /* listener/notifier.h */
    ESI_ATTACHMENT_JOB,      /* a blocking call that runs in another thread: port/blocking.h */
    ESI_ATTACHMENT_CHILD,    /* the key's id is the reference's */
    ESI_ATTACHMENT_SIMULATED_CHILD,
    ESI_ATTACHMENT_TIMERS,
    ESI_ATTACHMENT_LIMIT_KILL, /* limit_kill.h */
    ESI_ATTACHMENT_COUNTDOWN,  /* countdown.h */
    ESI_ATTACHMENT_SUSPENDS,   /* this process suspends another one */
    ESI_ATTACHMENT_SUSPENDED_BY,
    ESI_ATTACHMENT_REMOTE_LINK, /* of a connection: a link to another node, cluster/signal/link_table.h */
    ESI_ATTACHMENT_MONITORS,    /* this process monitors another one; the key's id is the reference's */
    ESI_ATTACHMENT_ALIAS,
    ESI_ATTACHMENT_MONITORED_BY, /* the key's id is the reference's */
    ESI_ATTACHMENT_CALLER,       /* a process waits for this process's answer to a call */
    ESI_ATTACHMENT_LINK,         /* the key's id is the linked process's pid id, or esi_remote_key() */
    ESI_ATTACHMENT_NODE_WATCH,   /* of a connection: who is told of its end, cluster/node/node_monitor.h */
    /* A process waits for room in this mailbox. The key's id is the reference of its request. */
    ESI_ATTACHMENT_ROOM_WAITER,
    ESI_ATTACHMENT_ASKS_FOR_ROOM, /* this process waits for room in another process's mailbox */
    /* A thread that is not a process waits for the end of this one. The key's id is the thread's
     * reference. */
    ESI_ATTACHMENT_WAITER,
    ESI_ATTACHMENT_TABLE_LOANS,   /* the values that it has looked up: table/read.c */
    ESI_ATTACHMENT_TABLE_GARBAGE, /* entries that it has yet to free: table/owner.c */
    ESI_ATTACHMENT_ENTITY_CASTS,  /* it has sent to entities of another node: entity/server/route.c */
    ESI_ATTACHMENT_BORROWER,      /* its parent waits for its exit: link/parent_exit.c */
    ESI_ATTACHMENT_BRANCH,        /* of es_par: its starter goes on after all else is done */
};

/* Call all of these on behalf of `self`. esi_attachment_insert() returns false if the key exists. */
bool esi_attachment_insert(struct esi_process *self, struct esi_attachment *attachment,
                           const struct esi_attachment_kind *kind, uint64_t id);
struct esi_attachment *esi_attachment_find(struct esi_process *self, uint64_t order, uint64_t id);
void esi_attachment_remove(struct esi_process *self, struct esi_attachment *attachment);

/* As esi_attachment_find() in the map of a process, for a kind of which it has at most one. */
static inline struct esi_attachment *esi_attachment_find_only(const struct esi_map *attachments,
                                                              uint64_t order)
{
    struct esi_map_node *node = attachments->root;
    while (node && node->key.a != order)
        node = order < node->key.a ? node->left : node->right;
    return (struct esi_attachment *)node;
}

/* Removes the attachment and returns it; NULL: there is none. */
struct esi_attachment *esi_attachment_take(struct esi_process *self, uint64_t order, uint64_t id);

/* Adds `more`, which may be negative, to the published number of attachments of this kind, without a change
 * to the map. For an attachment that is about to be removed. */
void esi_attachment_count(struct esi_process *self, uint64_t order, int32_t more);

/* Returns `bytes` of zeroed memory for an attachment, from the node's pools; NULL: no memory. */
void *esi_attachment_new(size_t bytes);
void esi_attachment_free(void *attachment, size_t bytes);

#endif
