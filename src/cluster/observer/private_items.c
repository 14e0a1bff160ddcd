/* private_items.c - turns what src/inspect reads into Erlang's terms. */
#include "cluster/observer/private_items.h"

#include <engset/match.h>
#include <engset/memory.h>
#include <string.h>
#include "cluster/observer/process_info.h"
#include "inspect/backtrace.h"
#include "inspect/process.h"
#include "proc/mailbox/typed.h"
#include "proc/process/memory.h"
#include "proc/schedule/current.h"

ES_ATOMS(engset, file_, line_, current_stacktrace, current_location, current_function, links, monitors,
         monitored_by, messages);

enum { PEERS_MAX = 100000, PEERS_SPARE = 64, MESSAGES_MAX = 1000 };

/* ---- the stack ---- */

static void frame_build(es_builder *b, const struct esi_symbol *symbol, bool has_location)
{
    es_atom function;
    if (!symbol->function[0] || es_atom_make(symbol->function, strlen(symbol->function), &function) != ES_OK)
        function = es_am_undefined;
    es_build_tuple(b);
    es_build(b, engset);
    es_build(b, function);
    es_build(b, 1);
    if (has_location) {
        es_build_list(b);
        if (symbol->line > 0) {
            es_build_tuple(b);
            es_build(b, file_);
            esi_build_string(b, symbol->file);
            es_build_end(b);
            es_build(b, ES_TUPLE(line_, symbol->line));
        }
        es_build_end(b);
    }
    es_build_end(b);
}

static bool stack_build(es_builder *b, es_pid pid, es_atom key)
{
    struct esi_source_stack *stack = es_alloc(sizeof *stack);
    const bool exists = esi_process_stack(pid, stack);
    if (exists && es_atom_equal(key, current_stacktrace)) {
        es_build_list(b);
        for (int i = 0; i < stack->count; i++)
            frame_build(b, &stack->frames[i].symbol, true);
        es_build_end(b);
    } else if (exists) {
        frame_build(b, &stack->frames[stack->location].symbol, es_atom_equal(key, current_location));
    }
    es_free(stack);
    return exists;
}

/* ---- links and monitors ---- */

struct peers {
    uint64_t order;
    size_t capacity, count;
    es_pid *pids;
};

static void peers_read(const struct esi_held *held, void *context)
{
    struct peers *peers = context;
    peers->count = esi_held_peers(held, peers->order, peers->pids, peers->capacity);
}

static void peers_build(es_builder *b, es_pid pid, uint64_t order)
{
    es_info info;
    /* As in Erlang, the process first handles the signals that it has got. */
    const bool lives = !pid.node && es_is_alive(pid) && es_process_info(pid, &info);
    const int64_t expected = lives ? info.links + info.monitors + info.monitored_by : 0;
    struct peers peers = {.order = order,
                          .capacity = expected + PEERS_SPARE < PEERS_MAX ? (size_t)expected + PEERS_SPARE
                                                                         : PEERS_MAX};
    peers.pids = es_alloc(peers.capacity * sizeof *peers.pids);
    if (expected > 0)
        esi_process_hold(pid, peers_read, &peers);
    es_build_list(b);
    for (size_t i = 0; i < peers.count; i++)
        es_build(b, order == ESI_ATTACHMENT_MONITORS ? ES_TUPLE(es_am_process, peers.pids[i])
                                                     : ES_T(peers.pids[i]));
    es_build_end(b);
    es_free(peers.pids);
}

/* ---- messages ---- */

struct copies {
    size_t count;
    const struct esi_message *blocks[MESSAGES_MAX];
};

/* The copies belong to the calling process. */
static void copies_make(const struct esi_held *held, void *context)
{
    struct copies *copies = context;
    for (const size_t count = esi_held_messages(held, copies->blocks, MESSAGES_MAX); copies->count < count;) {
        const struct esi_message *message = copies->blocks[copies->count];
        struct esi_message *copy =
            message->is_typed ? esi_struct_to_message(message->type, message->words) : NULL;
        if (message->is_typed ? !copy : esi_message_copy(message->term, &copy) != ES_OK)
            return;
        esi_memory_hang(esi_current_process(), copy);
        copies->blocks[copies->count++] = copy;
    }
}

static void messages_build(es_builder *b, es_pid pid)
{
    struct copies *copies = es_alloc(sizeof *copies);
    esi_process_hold(pid, copies_make, copies);
    es_build_list(b);
    for (size_t i = 0; i < copies->count; i++) {
        es_build(b, copies->blocks[i]->term);
        es_drop(copies->blocks[i]->term);
    }
    es_build_end(b);
    es_free(copies);
}

bool esi_build_private_item(es_builder *b, const es_info *info, es_atom key)
{
    if (es_atom_equal(key, links))
        peers_build(b, info->pid, ESI_ATTACHMENT_LINK);
    else if (es_atom_equal(key, monitors))
        peers_build(b, info->pid, ESI_ATTACHMENT_MONITORS);
    else if (es_atom_equal(key, monitored_by))
        peers_build(b, info->pid, ESI_ATTACHMENT_MONITORED_BY);
    else if (es_atom_equal(key, messages))
        messages_build(b, info->pid);
    else if (es_atom_equal(key, current_stacktrace) || es_atom_equal(key, current_location) ||
             es_atom_equal(key, current_function))
        return stack_build(b, info->pid, key);
    else
        return false;
    return true;
}
