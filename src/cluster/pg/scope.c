/* scope.c - the process of a scope, which tracks the local members and exchanges them with other nodes.
 *
 * It never waits for a connection. While that to a peer is busy, it holds back the changes for this peer, and
 * keeps only their net effect. That is at most the members that the peer knows, and the present ones. It sends
 * them when the connection has taken what was ahead, so at most one such batch waits there. */
#include "cluster/pg/scope.h"

#include <engset/build.h>
#include <engset/call.h>
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include "base/assert.h"
#include "base/list.h"
#include "behaviour/retry.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/handshake.h"
#include "cluster/conn/writer.h"
#include "cluster/replica.h"
#include "cluster/pg/groups.h"
#include "cluster/signal/send.h"
#include "term/atom.h"

ES_ATOMS(join_local, leave_local, not_joined, progress, discover, sync_, join, leave, ready, local_data,
         update);

/* The same scope on another node. */
struct peer {
    struct peer *next;
    es_pid pid;
    int64_t version;                /* 0 or 1 */
    struct esi_groups members;      /* of its node */
    bool is_held;                   /* changes are held back, until the message {{progress, Pid}, ok} */
    struct esi_groups joined, left; /* those changes; no membership is in both */
};

/* A process of this node that is in a group. */
struct local {
    struct esi_map_node node;
    es_ref monitor;
    struct esi_groups groups; /* the memberships of this process */
};

struct scope {
    es_atom name;
    es_pid keeper;
    struct esi_replica *replica; /* the members of all nodes */
    struct esi_groups groups;    /* those of this node */
    struct esi_map locals;       /* by pid */
    struct peer *peers;
};

static void scope_send(es_pid to, es_literal message)
{
    ESI_RETRY(esi_send_exempt(es_lend(to), es_lend(message)));
}

/* ---- changes for other nodes ---- */

/* Returns whether changes for the peer are held back, and begins that if its connection is busy. If the
 * connection ends instead of the answer, the peer's monitor fires. */
static bool peer_hold_if_busy(struct peer *p)
{
    if (p->is_held)
        return true;
    const es_pid conn = esi_conn_table_find(esi_atom_of_index(p->pid.node));
    p->is_held = !es_pid_is_none(conn) && esi_writer_is_busy(conn);
    if (p->is_held)
        ESI_RETRY(esi_writer_request_progress(conn, ES_TUPLE(progress, p->pid)));
    return p->is_held;
}

/* Adds a change to `changes`, unless it undoes one of `opposites`. */
static void hold_change(struct esi_groups *changes, struct esi_groups *opposites, es_term group, es_pid pid)
{
    if (!esi_groups_remove(opposites, group, pid))
        esi_groups_add(changes, group, pid);
}

static void peer_send_held(struct peer *p, const struct esi_groups *changes, bool is_join)
{
    es_term all = esi_groups_list(changes), entry;
    for (es_term rest = all; es_get_cons(rest, &entry, &rest);) {
        const es_term group = es_tuple_get(entry, 0), pids = es_tuple_get(entry, 1);
        if (p->version && is_join)
            scope_send(p->pid, ES_TUPLE(update, es_self(), ES_LIST(ES_TUPLE(group, pids, ES_NIL))));
        else if (p->version)
            scope_send(p->pid, ES_TUPLE(update, es_self(), ES_LIST(ES_TUPLE(group, ES_NIL, pids))));
        else if (is_join)
            scope_send(p->pid, ES_TUPLE(join, es_self(), group, pids));
        else
            scope_send(p->pid, ES_TUPLE(leave, es_self(), pids, ES_LIST(group)));
    }
    es_drop(all);
}

static void peer_drop_held(struct peer *p)
{
    esi_groups_clear(&p->joined);
    esi_groups_clear(&p->left);
}

/* `p` may be NULL: the peer has ended meanwhile. */
static void peer_resume(struct peer *p)
{
    if (!p)
        return;
    peer_send_held(p, &p->joined, true);
    peer_send_held(p, &p->left, false);
    peer_drop_held(p);
    p->is_held = false;
}

static void broadcast_join(const struct scope *s, es_pid pid, es_term group)
{
    for (struct peer *p = s->peers; p; p = p->next)
        if (peer_hold_if_busy(p))
            hold_change(&p->joined, &p->left, group, pid);
        else if (p->version)
            scope_send(p->pid, ES_TUPLE(update, es_self(), ES_LIST(ES_TUPLE(group, ES_LIST(pid), ES_NIL))));
        else
            scope_send(p->pid, ES_TUPLE(join, es_self(), group, pid));
}

static void broadcast_leave(const struct scope *s, es_pid pid, es_term groups)
{
    es_term group;
    for (struct peer *p = s->peers; p; p = p->next) {
        if (peer_hold_if_busy(p)) {
            for (es_term rest = groups; es_get_cons(rest, &group, &rest);)
                hold_change(&p->left, &p->joined, group, pid);
        } else if (p->version) {
            for (es_term rest = groups; es_get_cons(rest, &group, &rest);)
                scope_send(p->pid,
                           ES_TUPLE(update, es_self(), ES_LIST(ES_TUPLE(group, ES_NIL, ES_LIST(pid)))));
        } else {
            scope_send(p->pid, ES_TUPLE(leave, es_self(), pid, groups));
        }
    }
}

/* ---- processes of this node ---- */

static struct local *local_of(const struct scope *s, es_pid pid)
{
    struct esi_map_node *node = esi_map_find(&s->locals, (struct esi_key){pid.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct local, node) : NULL;
}

static void add_local(struct scope *s, es_term group, es_pid pid)
{
    struct local *local = local_of(s, pid);
    if (!local) {
        local = es_alloc(sizeof *local);
        local->monitor = es_monitor(pid);
        esi_map_insert(&s->locals, &local->node, (struct esi_key){pid.id, 0});
    }
    esi_groups_add(&local->groups, group, pid);
    esi_groups_add(&s->groups, group, pid);
    esi_replica_add(s->replica, group, pid);
}

static void join_here(struct scope *s, es_term from, es_term group, es_pid pid)
{
    add_local(s, group, pid);
    scope_send(s->keeper, ES_TUPLE(join, group, pid));
    broadcast_join(s, pid, group);
    ESI_RETRY(es_reply_to(from, es_am_ok));
}

static void local_free(struct scope *s, struct local *local)
{
    esi_assert(!local->groups.by_name.root);
    es_demonitor(local->monitor, ES_DEMONITOR_FLUSH);
    esi_map_remove(&s->locals, &local->node);
    es_free(local);
}

static void leave_here(struct scope *s, es_term from, es_term group, es_pid pid)
{
    struct local *local = local_of(s, pid);
    if (!local || !esi_groups_remove(&local->groups, group, pid)) {
        ESI_RETRY(es_reply_to(from, not_joined));
        return;
    }
    esi_groups_remove(&s->groups, group, pid);
    esi_replica_remove(s->replica, group, pid);
    if (!local->groups.by_name.root)
        local_free(s, local);
    scope_send(s->keeper, ES_TUPLE(leave, group, pid));
    broadcast_leave(s, pid, es_lend(ES_LIST(group)));
    ESI_RETRY(es_reply_to(from, es_am_ok));
}

/* Returns [Group] of all memberships of a process; the caller drops it. */
static es_term groups_of(const struct local *local)
{
    es_term all = esi_groups_list(&local->groups), entry, group, pids, pid;
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (es_term rest = all; es_get_cons(rest, &entry, &rest);)
        if (es_match(entry, ES_TUPLE(&group, &pids)))
            while (es_get_cons(pids, &pid, &pids))
                es_build(b, group);
    es_build_end(b);
    es_drop(all);
    return es_builder_finish(b);
}

static void local_ended(struct scope *s, es_pid pid)
{
    struct local *local = local_of(s, pid);
    if (!local)
        return;
    es_term groups = groups_of(local), group;
    for (es_term rest = groups; es_get_cons(rest, &group, &rest);) {
        esi_groups_remove(&local->groups, group, pid);
        esi_groups_remove(&s->groups, group, pid);
        esi_replica_remove(s->replica, group, pid);
        scope_send(s->keeper, ES_TUPLE(leave, group, pid));
    }
    broadcast_leave(s, pid, groups);
    es_drop(groups);
    local_free(s, local);
}

/* ---- other nodes ---- */

static struct peer **peer_slot(struct scope *s, es_pid pid)
{
    struct peer **at = &s->peers;
    while (*at && !es_pid_equal((*at)->pid, pid))
        at = &(*at)->next;
    return at;
}

/* Returns false if the peer was known. */
static bool peer_add(struct scope *s, es_pid pid, int64_t version)
{
    esi_assert(pid.node && (version == 0 || version == 1));
    struct peer *peer = *peer_slot(s, pid);
    if (peer) {
        peer->version |= version;
        return false;
    }
    peer = es_alloc(sizeof *peer);
    *peer = (struct peer){.next = s->peers, .pid = pid, .version = version};
    s->peers = peer;
    es_monitor(pid);
    return true;
}

/* Removes `members` from the replica, and empties it. */
static void members_withdraw(const struct scope *s, struct esi_groups *members)
{
    es_term all = esi_groups_list(members), entry, head;
    es_pid pid;
    for (es_term rest = all; es_get_cons(rest, &entry, &rest);)
        for (es_term pids = es_tuple_get(entry, 1); es_get_cons(pids, &head, &pids);)
            if (es_get_pid(head, &pid))
                esi_replica_remove(s->replica, es_tuple_get(entry, 0), pid);
    es_drop(all);
    esi_groups_clear(members);
}

static void peer_ended(struct scope *s, es_pid pid)
{
    struct peer **at = peer_slot(s, pid), *peer = *at;
    if (!peer)
        return;
    *at = peer->next;
    members_withdraw(s, &peer->members);
    peer_drop_held(peer);
    es_free(peer);
}

static void send_members(const struct scope *s, es_pid to, int64_t version)
{
    es_term all = esi_groups_list(&s->groups), entry;
    if (version) {
        es_builder *b = es_builder_new();
        es_build_map(b);
        for (es_term rest = all; es_get_cons(rest, &entry, &rest);) {
            es_build(b, es_tuple_get(entry, 0));
            es_build(b, es_tuple_get(entry, 1));
        }
        es_build_end(b);
        es_drop(all);
        all = es_builder_finish(b);
    }
    scope_send(to, ES_TUPLE(es_am_gen_cast, version ? ES_TUPLE(local_data, es_self(), 1, all)
                                                    : ES_TUPLE(sync_, es_self(), all)));
    es_drop(all);
}

static void discovered(struct scope *s, es_pid peer, int64_t version)
{
    if (!peer.node)
        return;
    struct peer *known = *peer_slot(s, peer);
    if (known) /* the list of all members has these changes */
        peer_drop_held(known);
    send_members(s, peer, version);
    if (peer_add(s, peer, version))
        scope_send(peer, version ? ES_TUPLE(discover, es_self(), 1) : ES_TUPLE(discover, es_self()));
}

/* A scope of OTP 25 crashes on a message with a version, so only a node with the flag of OTP 28 gets one. */
static void discover_at(const struct scope *s, es_atom node)
{
    const bool takes_version = esi_conn_table_flags(node) & ESI_NODE_ALTERNATIVE;
    const es_literal request =
        takes_version ? ES_TUPLE(discover, es_self(), 1) : ES_TUPLE(discover, es_self());
    ESI_RETRY(esi_remote_send_exempt(ES_AT(s->name, node), es_lend(request)));
}

/* `pids` is a pid or a list of them, all of the peer's node. A member that joins, and is in `listed`, moves from
 * there: the replica has it already. `listed` may be NULL. */
static void peer_change(const struct scope *s, struct peer *peer, es_term group, es_term pids, bool is_join,
                        struct esi_groups *listed)
{
    es_pid pid;
    es_term head, rest = es_nil();
    if (es_is_pid(pids))
        head = pids;
    else if (!es_get_cons(pids, &head, &rest))
        return;
    do {
        if (!es_get_pid(head, &pid) || pid.node != peer->pid.node)
            continue;
        if (is_join) {
            esi_groups_add(&peer->members, group, pid);
            if (!listed || !esi_groups_remove(listed, group, pid))
                esi_replica_add(s->replica, group, pid);
        } else if (esi_groups_remove(&peer->members, group, pid)) {
            esi_replica_remove(s->replica, group, pid);
        }
    } while (es_get_cons(rest, &head, &rest));
}

static void change(struct scope *s, es_pid sender, es_term group, es_term pids, bool is_join)
{
    struct peer *peer = *peer_slot(s, sender);
    if (peer)
        peer_change(s, peer, group, pids, is_join, NULL);
}

/* `groups` is a list of pairs, or in version 1 a map. Only the difference reaches the replica, so a reader
 * never misses a member that stays. */
static void take_all(struct scope *s, es_pid sender, es_term groups)
{
    es_term entry, group, pids;
    if (!sender.node)
        return;
    peer_add(s, sender, es_is_map(groups));
    struct peer *peer = *peer_slot(s, sender);
    struct esi_groups former = peer->members;
    peer->members = (struct esi_groups){0};
    for (size_t i = 0; es_map_at(groups, i, &group, &pids); i++)
        peer_change(s, peer, group, pids, true, &former);
    while (es_get_cons(groups, &entry, &groups))
        if (es_match(entry, ES_TUPLE(&group, &pids)))
            peer_change(s, peer, group, pids, true, &former);
    members_withdraw(s, &former);
}

static void take_update(struct scope *s, es_pid peer, es_term changes)
{
    es_term entry, group, joined, left;
    while (es_get_cons(changes, &entry, &changes))
        if (es_match(entry, ES_TUPLE(&group, &joined, &left))) {
            change(s, peer, group, joined, true);
            change(s, peer, group, left, false);
        }
}

/* ---- the process ---- */

static void discover_all(const struct scope *s)
{
    enum { NODES_MAX = 1024 };
    es_atom *nodes = es_alloc(NODES_MAX * sizeof *nodes);
    size_t count = es_nodes(nodes, NODES_MAX);
    for (size_t i = 0; i < count && i < NODES_MAX; i++)
        discover_at(s, nodes[i]);
    es_free(nodes);
}

/* Takes the next message. */
static void take_one(struct scope *s)
{
    es_term from, group, groups, pids;
    es_pid pid;
    es_atom node;
    int64_t version;
    es_receive {
        es_case_call(from, ES_TUPLE(join_local, &group, &pid))
            join_here(s, from, group, pid);
        es_case_call(from, ES_TUPLE(leave_local, &group, &pid))
            leave_here(s, from, group, pid);
        es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, &pid, ES_ANY)) {
            if (pid.node)
                peer_ended(s, pid);
            else
                local_ended(s, pid);
        }
        es_case(ES_TUPLE(join, &pid, &group, &pids))
            change(s, pid, group, pids, true);
        es_case(ES_TUPLE(leave, &pid, &pids, &groups))
            while (es_get_cons(groups, &group, &groups))
                change(s, pid, group, pids, false);
        es_case(ES_TUPLE(update, &pid, &groups))
            take_update(s, pid, groups);
        es_case(ES_TUPLE(discover, &pid))
            discovered(s, pid, 0);
        es_case(ES_TUPLE(discover, &pid, &version))
            discovered(s, pid, version > 0);
        es_case(ES_TUPLE(es_am_gen_cast, ES_TUPLE(local_data, &pid, ES_ANY, &groups)))
            take_all(s, pid, groups);
        es_case(ES_TUPLE(es_am_gen_cast, ES_TUPLE(sync_, &pid, &groups)))
            take_all(s, pid, groups);
        es_case(ES_TUPLE(ES_TUPLE(progress, &pid), es_am_ok))
            peer_resume(*peer_slot(s, pid));
        es_case(ES_TUPLE(es_am_nodeup, &node))
            discover_at(s, node);
        es_case(ES_ANY) {
        }
    }
}

void esi_scope_main(es_term argument)
{
    struct scope s = {0};
    es_term groups, entry, group, pids, head;
    es_pid pid;
    if (!es_match(argument, ES_TUPLE(&s.name, &s.keeper, &groups)))
        return;
    s.replica = esi_replica_claim(es_from_atom(s.name));
    while (es_get_cons(groups, &entry, &groups))
        if (es_match(entry, ES_TUPLE(&group, &pids)))
            while (es_get_cons(pids, &head, &pids))
                if (es_get_pid(head, &pid))
                    add_local(&s, group, pid);
    esi_replica_open(s.replica);
    if (es_monitor_nodes(true) != ES_OK)
        es_exit(es_am_system_limit);
    discover_all(&s);
    scope_send(s.keeper, ES_T(ready));
    for (;;)
        take_one(&s);
}
