/* node_monitor.c - tells processes when a connection to another node is lost. */
#include "cluster/node/node_monitor.h"

#include "base/list.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/send.h"
#include "proc/mailbox/signal.h"
#include "proc/process/attachment.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/build.h"
#include "term/tag.h"

/* A call of esi_node_watch(): the signal to the carrier, then in the carrier's list, and at last the message.
 * So the watcher is told also when there is no memory. */
struct watch {
    struct esi_attachment attachment; /* of the first one of a watcher; the key's id is the watcher's */
    struct esi_message *next;         /* of the same watcher */
    uint64_t watcher;
    es_atom node;
    bool is_on;
};

static struct watch *watch_in(struct esi_message *block)
{
    return (struct watch *)(void *)block->words;
}

/* Turns the block into {nodedown, Node}, and sends it. In the runtime. */
static void tell(struct esi_message *block)
{
    struct watch watch = *watch_in(block);
    uint64_t *words = block->words, *elements;
    block->term = esi_put_tuple(&words, 2, &elements);
    elements[0] = es_am_nodedown.w;
    elements[1] = watch.node.w;
    block->tag = esi_tuple_tag(2, es_am_nodedown);
    block->kind = NULL;
    esi_send_uncounted(watch.watcher, block);
}

static void carrier_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self, (void)reason;
    for (struct esi_message *block = esi_message_of(attachment), *next; block; block = next) {
        next = watch_in(block)->next;
        tell(block);
    }
}

static const struct esi_attachment_kind watch_kind = {
    .name = "node_watch", .order = ESI_ATTACHMENT_NODE_WATCH, .ended = carrier_ended};

/* Removes the newest watch of the same watcher. */
static void take_one(struct esi_process *self, struct watch *first)
{
    struct esi_message *block = first->next;
    if (block) {
        first->next = watch_in(block)->next;
    } else {
        esi_attachment_remove(self, &first->attachment);
        block = esi_message_of(first);
    }
    esi_message_free(block);
}

static void free_all(struct esi_process *self, struct watch *first)
{
    esi_attachment_remove(self, &first->attachment);
    for (struct esi_message *block = esi_message_of(first), *next; block; block = next) {
        next = watch_in(block)->next;
        esi_message_free(block);
    }
}

/* Nobody says that a watcher has ended. So each new one looks at some of the others: what is left of those
 * that ended stays less than what is in use. */
static void forget_ended(struct esi_process *self, uint64_t from)
{
    enum { LOOKS = 2 };
    struct esi_key key = {ESI_ATTACHMENT_NODE_WATCH, from};
    for (int i = 0; i < LOOKS; i++) {
        struct esi_map_node *node = esi_map_next_after(&self->attachments, key);
        if (!node || node->key.a != ESI_ATTACHMENT_NODE_WATCH) { /* go on at the first one */
            key.b = 0;
            continue;
        }
        key = node->key;
        if (esi_process_has_ended(key.b))
            free_all(self, (struct watch *)(void *)ESI_CONTAINER_OF(node, struct esi_attachment, node));
    }
}

static void watch_arrives(struct esi_process *self, struct esi_message *signal)
{
    struct watch *watch = watch_in(signal);
    struct watch *first =
        (struct watch *)(void *)esi_attachment_find(self, ESI_ATTACHMENT_NODE_WATCH, watch->watcher);
    if (!watch->is_on) {
        if (first)
            take_one(self, first);
        esi_message_free(signal);
        return;
    }
    watch->next = first ? first->next : NULL;
    if (first)
        first->next = signal;
    else
        esi_attachment_insert(self, &watch->attachment, &watch_kind, watch->watcher);
    forget_ended(self, watch->watcher);
}

static void watch_meets_nobody(struct esi_message *signal)
{
    if (watch_in(signal)->is_on)
        tell(signal);
    else
        esi_message_free(signal);
}

static const struct esi_signal_kind signal_kind = {"node_watch", watch_arrives, watch_meets_nobody, NULL};

es_err esi_node_watch(es_pid watcher, es_atom node, es_pid carrier, bool is_on)
{
    struct esi_process *self = esi_enter();
    struct esi_message *signal = esi_message_new(sizeof(struct watch));
    if (signal) {
        *watch_in(signal) = (struct watch){.watcher = watcher.id, .node = node, .is_on = is_on};
        signal->kind = &signal_kind;
        esi_signal_send(carrier.id, signal);
    }
    esi_charge(self, 1);
    esi_leave();
    return signal ? ES_OK : ES_ENOMEM;
}
