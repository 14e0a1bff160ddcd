/* process.c - walks the inbox, the mailbox and the attachments of a held process. */
#include "inspect/process.h"

#include "base/assert.h"
#include "link/link.h"
#include "link/monitor.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/node/status.h"

enum { ATTEMPT_STEPS = 256, ATTEMPTS_MAX = 128 };

/* ---- messages ---- */

static bool block_is_message(const struct esi_message *block, const struct esi_process *p)
{
    return block->to == p->id && (!block->kind || block->kind == &esi_call_kind);
}

/* Senders only add blocks in front of the chain. */
static const struct esi_message *inbox_newest(const struct esi_process *p)
{
    const uintptr_t top = p->inbox;
    return top > ESI_INBOX_WAITING ? (const struct esi_message *)top : NULL;
}

/* Counts up to the block `end`, and returns it; NULL: it is not in the chain. */
static const struct esi_message *chain_count(const struct esi_message *block, const struct esi_message *end,
                                             const struct esi_process *p, struct esi_pending_count *count)
{
    for (; block && block != end; block = block->next) {
        if (block_is_message(block, p)) {
            count->messages++;
            count->bytes += (int64_t)block->size_bytes;
            count->binary_bytes += (int64_t)esi_message_binary_bytes(block);
        }
    }
    return block;
}

/* The last count for each thread that has lost its scheduler. Its process frees no message before the slice
 * ends, so only newer ones need counting. Guarded by the worker's `handover`. */
static struct last_count {
    uint64_t id;
    int64_t reductions; /* they grow when a slice ends */
    const struct esi_message *newest;
    struct esi_pending_count count;
} last_counts[ESI_WORKERS_MAX];

struct esi_pending_count esi_held_count_pending(const struct esi_held *held)
{
    const struct esi_process *p = held->process;
    struct last_count none = {0};
    struct last_count *last =
        held->worker && !held->worker->holds ? &last_counts[held->worker->index] : &none;
    const struct esi_message *newest = inbox_newest(p);
    struct esi_pending_count count = {0};
    while (newest && !block_is_message(newest, p))
        newest = newest->next;
    const bool is_same_slice = last->id == p->id && last->reductions == p->reductions;
    const struct esi_message *counted = is_same_slice ? last->newest : NULL;
    const bool has_met_counted = chain_count(newest, counted, p, &count) != NULL;
    if (has_met_counted) {
        count.messages += last->count.messages;
        count.bytes += last->count.bytes;
        count.binary_bytes += last->count.binary_bytes;
    } else {
        chain_count(p->taken, NULL, p, &count);
        chain_count(p->turning, NULL, p, &count);
    }
    *last = (struct last_count){p->id, p->reductions, newest, count};
    return count;
}

/* Writes the oldest messages of a chain that begins with the newest. */
static size_t chain_oldest(const struct esi_message *block, const struct esi_process *p,
                           const struct esi_message **out, size_t max)
{
    struct esi_pending_count count = {0};
    if (max)
        chain_count(block, NULL, p, &count);
    for (size_t left = (size_t)count.messages; block && left; block = block->next) {
        if (!block_is_message(block, p))
            continue;
        left--;
        if (left < max)
            out[left] = block;
    }
    return (size_t)count.messages < max ? (size_t)count.messages : max;
}

size_t esi_held_messages(const struct esi_held *held, const struct esi_message **out, size_t max)
{
    struct esi_process *p = held->process;
    size_t count = 0;
    if (esi_is_sensitive(esi_process_pid(p)))
        return 0;
    for (struct esi_list *it = p->mailbox.messages.next; it != &p->mailbox.messages && count < max;
         it = it->next)
        out[count++] = ESI_CONTAINER_OF(it, struct esi_message, in_list);
    count += chain_oldest(p->turning, p, out + count, max - count);
    for (const struct esi_message *block = p->taken; block && count < max; block = block->next)
        if (block_is_message(block, p))
            out[count++] = block;
    return count + chain_oldest(inbox_newest(p), p, out + count, max - count);
}

/* A hint. */
__attribute__((noinline, no_sanitize("thread"))) static bool
seems_to_have_pending(const volatile struct esi_process *p)
{
    return p->inbox > ESI_INBOX_WAITING || p->taken || p->turning;
}

static void info_add_pending(const struct esi_held *held, void *context)
{
    es_info *info = context;
    const struct esi_pending_count pending = esi_held_count_pending(held);
    info->messages = held->process->mailbox.count + pending.messages;
    info->memory_bytes = held->process->memory_bytes + pending.bytes + info->table_bytes;
}

/* Not inlined: the caller may have changed its thread. */
static __attribute__((noinline)) void info_complete(es_info *info)
{
    static __thread int64_t steps;
    static __thread uint64_t refill_ns;
    const uint64_t now_ns = esi_clock_now_ns();
    if (now_ns >= refill_ns || esi_node_is_simulated()) {
        steps = ESI_HOLD_STEPS;
        refill_ns = now_ns + ESI_NS_PER_S / 2;
    }
    if (steps <= 0 && info->state != ES_STATE_RUNNING)
        return;
    for (int i = 0; i < ATTEMPTS_MAX; i++) {
        steps -= ATTEMPT_STEPS;
        const enum esi_hold_result result = esi_hold_try(info->pid, &steps, info_add_pending, info);
        if (result != ESI_HOLD_AGAIN || steps <= 0)
            return;
        esi_hold_pause();
    }
}

bool esi_inspect_info(es_pid pid, es_info *out)
{
    if (!es_process_info(pid, out))
        return false;
    if (seems_to_have_pending(esi_process_slot(pid.id)) && esi_inspect_enter()) {
        info_complete(out);
        esi_inspect_leave();
    }
    return true;
}

/* ---- links and monitors ---- */

static es_pid attachment_peer(const struct esi_attachment *attachment)
{
    switch (attachment->kind->order) {
    case ESI_ATTACHMENT_LINK:
        return esi_link_peer(attachment);
    case ESI_ATTACHMENT_MONITORS:
        return (es_pid){.id = esi_monitor_watched(attachment)};
    default:
        esi_assert(attachment->kind->order == ESI_ATTACHMENT_MONITORED_BY);
        return (es_pid){.id = esi_monitor_watcher(attachment)};
    }
}

size_t esi_held_peers(const struct esi_held *held, uint64_t order, es_pid *out, size_t max)
{
    const struct esi_map *map = &held->process->attachments;
    size_t count = 0;
    for (struct esi_map_node *node = esi_map_next_after(map, (struct esi_key){order - 1, UINT64_MAX});
         node && node->key.a == order && count < max; node = esi_map_next_after(map, node->key)) {
        const es_pid peer = attachment_peer(ESI_CONTAINER_OF(node, struct esi_attachment, node));
        if (!es_pid_is_none(peer))
            out[count++] = peer;
    }
    return count;
}
