/* node_monitor.c - notifies processes when a connection to another node is lost. */
#include "cluster/node/node_monitor.h"

#include "base/assert.h"
#include "base/list.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/send.h"
#include "proc/mailbox/signal.h"
#include "proc/process/attachment.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/build.h"
#include "term/tag.h"

/* One call of esi_node_monitor(). The same block is the signal to the connection process, then an entry in
 * its list, and finally the message. So the watcher is notified even when there is no memory. */
struct monitor {
    struct esi_attachment attachment; /* used in a watcher's first monitor; the key is the watcher's id */
    struct esi_message *next;         /* of the same watcher */
    uint64_t watcher;
    es_atom node;
    bool is_on;
};

static struct monitor *monitor_in(struct esi_message *block)
{
    return (struct monitor *)(void *)block->words;
}

/* Turns the block into {nodedown, Node}, and sends it. In the runtime. */
static void monitor_fire(struct esi_message *block)
{
    struct monitor monitor = *monitor_in(block);
    esi_assert(monitor.is_on);
    uint64_t *words = block->words, *elements;
    block->term = esi_put_tuple(&words, 2, &elements);
    elements[0] = es_am_nodedown.w;
    elements[1] = monitor.node.w;
    block->tag = esi_tuple_tag(2, es_am_nodedown);
    block->kind = NULL;
    esi_send_uncounted(monitor.watcher, block);
}

static void connection_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self, (void)reason;
    for (struct esi_message *block = esi_message_of(attachment), *next; block; block = next) {
        next = monitor_in(block)->next;
        monitor_fire(block);
    }
}

static const struct esi_attachment_kind monitor_kind = {
    .name = "node_watch", .order = ESI_ATTACHMENT_NODE_WATCH, .ended = connection_ended};

/* Removes the newest monitor of the same watcher. */
static void monitor_remove_one(struct esi_process *self, struct monitor *first)
{
    struct esi_message *block = first->next;
    esi_assert(!block || monitor_in(block)->watcher == first->watcher);
    if (block) {
        first->next = monitor_in(block)->next;
    } else {
        esi_attachment_remove(self, &first->attachment);
        block = esi_message_of(first);
    }
    esi_message_free(block);
}

static void monitor_remove_all(struct esi_process *self, struct monitor *first)
{
    esi_attachment_remove(self, &first->attachment);
    for (struct esi_message *block = esi_message_of(first), *next; block; block = next) {
        next = monitor_in(block)->next;
        esi_message_free(block);
    }
}

/* No signal reports that a watcher has ended. So each new monitor checks a few other watchers, which keeps
 * the stale entries fewer than the live ones. */
static void forget_ended(struct esi_process *self, uint64_t from)
{
    enum { PROBES = 2 };
    struct esi_key key = {ESI_ATTACHMENT_NODE_WATCH, from};
    for (int i = 0; i < PROBES; i++) {
        struct esi_map_node *node = esi_map_next_after(&self->attachments, key);
        if (!node || node->key.a != ESI_ATTACHMENT_NODE_WATCH) { /* wraps around */
            key.b = 0;
            continue;
        }
        key = node->key;
        if (esi_process_has_ended(key.b))
            monitor_remove_all(self,
                               (struct monitor *)(void *)ESI_CONTAINER_OF(node, struct esi_attachment, node));
    }
}

static void monitor_arrives(struct esi_process *self, struct esi_message *signal)
{
    struct monitor *monitor = monitor_in(signal);
    struct monitor *first =
        (struct monitor *)(void *)esi_attachment_find(self, ESI_ATTACHMENT_NODE_WATCH, monitor->watcher);
    if (!monitor->is_on) {
        if (first)
            monitor_remove_one(self, first);
        esi_message_free(signal);
        return;
    }
    monitor->next = first ? first->next : NULL;
    if (first)
        first->next = signal;
    else
        esi_attachment_insert(self, &monitor->attachment, &monitor_kind, monitor->watcher);
    forget_ended(self, monitor->watcher);
}

static void monitor_undeliverable(struct esi_message *signal)
{
    if (monitor_in(signal)->is_on)
        monitor_fire(signal);
    else
        esi_message_free(signal);
}

static const struct esi_signal_kind signal_kind = {"node_watch", monitor_arrives, monitor_undeliverable,
                                                   NULL};

es_err esi_node_monitor(es_pid watcher, es_atom node, es_pid connection, bool is_on)
{
    struct esi_process *self = esi_enter();
    struct esi_message *signal = esi_message_new(sizeof(struct monitor));
    if (signal) {
        *monitor_in(signal) = (struct monitor){.watcher = watcher.id, .node = node, .is_on = is_on};
        signal->kind = &signal_kind;
        esi_signal_send(connection.id, signal);
    }
    esi_charge(self, 1);
    esi_leave();
    return signal ? ES_OK : ES_ENOMEM;
}
