/* transaction.c - sets a lock at several nodes at once.
 *
 * Each process first locks the node with the greatest name. So one of several competitors wins there, and
 * they do not each lock a part of the nodes. */
#include "cluster/global/transaction.h"

#include <engset/build.h>
#include <engset/call.h>
#include <engset/cluster.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/request.h>
#include "base/assert.h"

ES_ATOMS(global_name_server, set_lock, del_lock, can_lock, get_known);

/* Returns the node with the greatest name. The list contains at least this node. */
static es_term greatest(es_term nodes)
{
    es_term found = es_none(), node;
    while (es_get_cons(nodes, &node, &nodes))
        if (es_is_none(found) || es_compare(node, found) > 0)
            found = node;
    esi_assert(!es_is_none(found));
    return found;
}

static void release(es_term id, es_literal nodes)
{
    es_drop(es_multi_call(nodes, global_name_server, ES_TUPLE(del_lock, id), ES_INFINITY));
}

/* Locks all nodes or none. Ignores a node that cannot be reached. */
static bool lock_all(es_term id, es_literal nodes)
{
    es_term both = es_multi_call(nodes, global_name_server, ES_TUPLE(set_lock, id), ES_INFINITY), reply;
    es_term rest = es_tuple_get(both, 0);
    es_builder *locked = es_builder_new();
    bool is_set = true;
    es_build_list(locked);
    while (es_get_cons(rest, &reply, &rest))
        if (es_is(es_tuple_get(reply, 1), es_am_true))
            es_build(locked, es_tuple_get(reply, 0));
        else
            is_set = false;
    /* A request whose call has failed may still have arrived, over a new connection. */
    for (rest = es_tuple_get(both, 1); es_get_cons(rest, &reply, &rest);)
        es_build(locked, reply);
    es_build_end(locked);
    es_term those = es_builder_finish(locked);
    if (!is_set)
        release(id, ES_T(those));
    es_drop(those);
    es_drop(both);
    return is_set;
}

/* Returns the list of this node, the nodes that it knows, and `other`. */
static es_term all_nodes(es_atom other)
{
    es_term known = es_call(global_name_server, get_known, ES_INFINITY), node;
    es_builder *b = es_builder_new();
    es_build_list(b);
    es_build(b, es_node_name());
    if (other.w)
        es_build(b, other);
    for (es_term rest = known; es_get_cons(rest, &node, &rest);)
        if (!es_is(node, other))
            es_build(b, node);
    es_build_end(b);
    es_drop(known);
    return es_builder_finish(b);
}

/* A node that was lost meanwhile may have been locked over a new connection, although its names can
 * differ. */
static bool knows_still(es_term nodes, es_atom other)
{
    es_term now = all_nodes(other);
    bool is_same = es_equal(now, nodes);
    es_drop(now);
    return is_same;
}

bool esi_transaction_begin(es_term id, es_atom other, es_term *nodes)
{
    bool can_lock_here = false;
    es_ask(global_name_server, ES_TUPLE(can_lock, id), ES_INFINITY, &can_lock_here);
    if (!can_lock_here)
        return false;
    es_term all = all_nodes(other), first = greatest(all);
    bool is_locked = lock_all(id, ES_LIST(first));
    if (is_locked && !lock_all(id, ES_T(all))) {
        release(id, ES_LIST(first));
        is_locked = false;
    }
    if (is_locked && !knows_still(all, other)) {
        release(id, ES_T(all));
        is_locked = false;
    }
    if (is_locked)
        *nodes = all;
    else
        es_drop(all);
    return is_locked;
}

void esi_transaction_end(es_term id, es_term nodes)
{
    es_term first = greatest(nodes), node;
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (es_term rest = nodes; es_get_cons(rest, &node, &rest);)
        if (!es_equal(node, first))
            es_build(b, node);
    es_build_end(b);
    es_term others = es_builder_finish(b);
    release(id, ES_T(others));
    release(id, ES_LIST(first)); /* last, so that others begin there again when they can succeed */
    es_drop(others);
    es_drop(nodes);
}
