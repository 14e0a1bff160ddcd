/* send.c - es_pg_send(): sends a message to the members of a group, node by node.
 *
 * Back-pressure applies to the first member of each node. The others follow without a wait, so the members of a
 * node get the message all or none, and a connection exceeds its capacity by at most a group for each sender. */
#include <engset/global.h>
#include <engset/memory.h>
#include <engset/process.h>
#include "cluster/pg/pg.h"
#include "cluster/signal/send.h"
#include "proc/mailbox/broadcast.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"

enum { TURN_MS = 5 }; /* the wait for one of several busy connections, before the next one has its turn */

struct broadcast {
    es_term message;
    int64_t count; /* of the members that were sent the message */
    es_term *busy; /* for each node that has yet to get it, the list from its first member on */
    size_t busy_count;
};

/* Returns ES_NO_PID for the empty list. */
static es_pid members_first(es_term members)
{
    es_pid pid = ES_NO_PID;
    es_term head, tail;
    if (es_get_cons(members, &head, &tail))
        es_get_pid(head, &pid);
    return pid;
}

/* Returns the list from the next node on. */
static es_term members_skip_node(es_term members)
{
    const uint32_t node = members_first(members).node;
    es_term head;
    while (!es_is_nil(members) && members_first(members).node == node)
        es_get_cons(members, &head, &members);
    return members;
}

/* Moves a batch of local members from the front of `*members` to `ids`, and returns their number. */
static int members_take_local(es_term *members, uint64_t ids[ESI_BROADCAST_BATCH])
{
    int count = 0;
    es_term head, tail;
    for (es_pid pid; count < ESI_BROADCAST_BATCH && es_get_cons(*members, &head, &tail); *members = tail) {
        if (!es_get_pid(head, &pid) || pid.node)
            break;
        ids[count++] = pid.id;
    }
    return count;
}

/* Sends to the local members, with which the list begins. */
static es_err broadcast_locally(struct broadcast *b, es_term members)
{
    uint64_t ids[ESI_BROADCAST_BATCH];
    struct esi_broadcast local;
    es_err error = ES_OK;
    int count = members_take_local(&members, ids);
    esi_broadcast_init(&local, b->message, count > 1);
    for (; count > 0 && error == ES_OK; count = members_take_local(&members, ids)) {
        error = esi_broadcast_send(&local, ids, count);
        b->count += count;
    }
    esi_broadcast_fini(&local);
    return error;
}

/* Sends to the members of the first node in the list. ES_EBUSY: none has got the message. */
static es_err broadcast_to_node(struct broadcast *b, es_term members, int64_t timeout_ms)
{
    const uint32_t node = members_first(members).node;
    if (!node)
        return broadcast_locally(b, members);
    es_term member;
    for (bool is_first = true; !es_is_nil(members) && members_first(members).node == node; is_first = false) {
        es_get_cons(members, &member, &members);
        const es_err error = is_first ? esi_remote_hooks.send(member, b->message, timeout_ms)
                                      : esi_send_exempt(member, b->message);
        if (error != ES_OK)
            return error == ES_ETIMEOUT ? ES_EBUSY : error;
        b->count++;
    }
    return ES_OK;
}

/* Only a process finds a connection busy. */
static es_err broadcast_postpone(struct broadcast *b, es_term members)
{
    if (!b->busy) {
        size_t nodes = 0;
        for (es_term rest = members; !es_is_nil(rest); rest = members_skip_node(rest))
            nodes++;
        b->busy = esi_alloc_try(nodes * sizeof *b->busy);
    }
    if (!b->busy)
        return ES_ENOMEM;
    b->busy[b->busy_count++] = members;
    return ES_OK;
}

static es_err broadcast_await_busy(struct broadcast *b, uint64_t deadline_ns)
{
    for (size_t turn = 0; b->busy_count > 0; turn++) {
        es_term *members = &b->busy[turn % b->busy_count];
        int64_t wait_ms = esi_ms_until(deadline_ns);
        if (wait_ms == 0)
            return es_fail(ES_ETIMEOUT, "pg: the connection to %s is busy, so its members are skipped",
                           es_atom_text(esi_atom_of_index(members_first(*members).node)));
        if (b->busy_count > 1 && (wait_ms == ES_INFINITY || wait_ms > TURN_MS))
            wait_ms = TURN_MS;
        const es_err error = broadcast_to_node(b, *members, wait_ms);
        if (error == ES_OK)
            *members = b->busy[--b->busy_count];
        else if (error != ES_EBUSY)
            return error;
    }
    return ES_OK;
}

int64_t esi_pg_send(es_atom scope, es_term group, es_term message, int64_t timeout_ms)
{
    struct broadcast b = {0};
    es_term members = es_nil();
    if (timeout_ms < 0 && timeout_ms != ES_INFINITY)
        return es_fail(ES_EINVAL, "pg: the timeout is negative");
    /* Each send would copy the long binaries of a literal. Those of a kept term are shared. */
    es_err error = es_is_none(message) ? ES_EINVAL : esi_keep_try(message, &b.message);
    if (error != ES_OK)
        return es_fail(error, "pg: the message is a pattern, or there is no memory for it");
    error = esi_pg_read(scope, group, false, "pg_send", &members);
    for (es_term rest = members; error == ES_OK && !es_is_nil(rest); rest = members_skip_node(rest)) {
        error = broadcast_to_node(&b, rest, 0);
        if (error == ES_EBUSY)
            error = broadcast_postpone(&b, rest);
    }
    if (b.busy) {
        if (error == ES_OK)
            error = broadcast_await_busy(&b, esi_deadline_in_ms(timeout_ms));
        es_free(b.busy);
    }
    es_drop(members);
    es_drop(b.message);
    return error == ES_OK ? b.count : error;
}
