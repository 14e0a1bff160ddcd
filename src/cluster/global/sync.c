/* sync.c - keeps the global names of this node and of all other visible nodes the same. */
#include "cluster/global/sync.h"

#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include "behaviour/retry.h"
#include "cluster/global/resolve.h"
#include "cluster/conn/connection_table.h"
#include "cluster/node/identity.h"
#include "cluster/conn/writer.h"
#include "proc/schedule/worker.h"

ES_ATOMS(global_name_server, init_connect, init_connect_ack, cancel_connect, locker, no_longer_a_pid,
         lock_is_set, lock_set, exchange, exchange_ops, resolved, unused, new_nodes, in_sync, lost_connection,
         remove_connection, partner_, cancel, insert, delete_, vsn, lock_);

enum { VERSION = 8, LOSS_KEPT_S = 3600 };

struct esi_partner {
    struct esi_partner *next;
    es_atom node;
    es_pid carrier; /* of the connection; ES_NO_PID: there is none yet */
    int64_t version;
    int64_t my_tag, his_tag; /* of the exchange that goes on; 0: none */
    bool is_known;           /* its names are the same as ours */
    bool is_pending;         /* it has begun an exchange, too */
    bool is_removing;        /* this node has decided to lose it */
    es_pid resolver;
    es_ref resolver_monitor;
    es_term lock_id; /* the names are locked; es_none(): not yet */
    es_term names;   /* its names */
    es_term own_ops; /* what the resolver has found */
    es_term his_ops; /* what its resolver has found, if that came first */
    es_term his_known;
};

/* A loss that another node has told of. */
struct esi_sync_loss {
    struct esi_sync_loss *next;
    es_atom reporter, lost;
    es_term life;
    int64_t number, until_ns;
};

/* ---- partners ---- */

static struct esi_partner *partner_of(const struct esi_sync *s, es_atom node)
{
    struct esi_partner *partner = s->partners;
    while (partner && !es_atom_equal(partner->node, node))
        partner = partner->next;
    return partner;
}

static struct esi_partner *partner_add(struct esi_sync *s, es_atom node)
{
    struct esi_partner *partner = es_alloc(sizeof *partner);
    *partner = (struct esi_partner){.next = s->partners, .node = node};
    return s->partners = partner;
}

static void drop(es_term *term)
{
    es_drop(*term);
    *term = es_none();
}

/* Forgets the exchange that went on. */
static void partner_reset(struct esi_partner *partner)
{
    if (!es_pid_is_none(partner->resolver)) {
        es_demonitor(partner->resolver_monitor, ES_DEMONITOR_FLUSH);
        es_send_exit(partner->resolver, es_am_kill);
    }
    partner->resolver = ES_NO_PID;
    partner->my_tag = partner->his_tag = 0;
    partner->is_pending = false;
    drop(&partner->lock_id);
    drop(&partner->names);
    drop(&partner->own_ops);
    drop(&partner->his_ops);
    drop(&partner->his_known);
}

static void partner_free(struct esi_sync *s, struct esi_partner *partner)
{
    struct esi_partner **at = &s->partners;
    while (*at != partner)
        at = &(*at)->next;
    *at = partner->next;
    es_free(partner);
}

/* ---- messages ---- */

/* Sends a message over the connection of the partner. If that is lost, so is the message: it means nothing to
 * a later one. */
static void tell(const struct esi_partner *partner, es_literal message)
{
    if (!es_pid_is_none(partner->carrier))
        ESI_RETRY(esi_carrier_send(partner->carrier, global_name_server, message));
}

static void cast(const struct esi_partner *partner, es_literal message)
{
    tell(partner, ES_TUPLE(es_am_gen_cast, message));
}

/* To all nodes that know this one, except `node`. */
static void tell_others(const struct esi_sync *s, es_atom node, es_literal message)
{
    for (const struct esi_partner *p = s->partners; p; p = p->next)
        if ((p->is_known || p->is_pending) && !es_atom_equal(p->node, node))
            tell(p, message);
}

/* Ends the work of the locker for an exchange. Before it releases its lock, it casts `message` to `nodes`. */
static void cancel_lock(const struct esi_sync *s, es_atom node, int64_t my_tag, es_literal message,
                        es_term nodes)
{
    ESI_RETRY(es_send(s->locker, ES_TUPLE(cancel, node, my_tag, message, nodes)));
}

/* ---- an exchange begins ---- */

static void partner_begin(struct esi_sync *s, struct esi_partner *partner)
{
    if (partner->is_known || partner->my_tag)
        return;
    partner->my_tag = ++s->tags;
    cast(partner, ES_TUPLE(init_connect, ES_TUPLE(VERSION, partner->my_tag), es_node_name(),
                           ES_TUPLE(locker, no_longer_a_pid, ES_NIL, s->locker)));
}

static void partner_begin_again(struct esi_sync *s, struct esi_partner *partner)
{
    cancel_lock(s, partner->node, partner->my_tag, ES_T(es_am_none), es_nil());
    partner_reset(partner);
    partner_begin(s, partner);
}

void esi_sync_up(struct esi_sync *s, es_atom node, es_pid carrier)
{
    struct esi_partner *partner = partner_of(s, node);
    if (!partner)
        partner = partner_add(s, node);
    partner->carrier = carrier;
    partner_begin(s, partner);
}

static void take_init(struct esi_sync *s, struct esi_partner *partner, es_term version, es_pid his_locker)
{
    int64_t his_tag = 0;
    if (!es_get_int64(es_tuple_get(version, 0), &partner->version) || partner->version < VERSION ||
        !es_get_int64(es_tuple_get(version, 1), &his_tag)) {
        es_log(ES_LOG_WARNING, "%s is too old to share global names", es_atom_text(partner->node));
        return;
    }
    if (!partner->my_tag)
        return;
    if (partner->is_pending) { /* it has begun again */
        tell(partner, ES_TUPLE(cancel_connect, es_node_name(), his_tag));
        partner_begin_again(s, partner);
        return;
    }
    partner->his_tag = his_tag;
    partner->is_pending = true;
    ESI_RETRY(es_send(s->locker, ES_TUPLE(partner_, partner->node, his_locker, his_tag, partner->my_tag)));
    tell(partner, ES_TUPLE(init_connect_ack, es_node_name(), his_tag, partner->my_tag));
}

/* Both nodes must mean the same exchange. An answer to an earlier one may still come. */
static void take_ack(struct esi_sync *s, struct esi_partner *partner, int64_t my_tag, int64_t his_tag)
{
    if (partner->my_tag != my_tag || partner->his_tag == his_tag)
        return;
    tell(partner, ES_TUPLE(cancel_connect, es_node_name(), his_tag));
    partner_begin_again(s, partner);
}

/* ---- the names are locked ---- */

static void partner_resolve(const struct esi_sync *s, struct esi_partner *partner)
{
    partner->resolver = esi_resolve_start(s->names, partner->node, partner->my_tag, partner->names);
    partner->resolver_monitor = es_monitor(partner->resolver);
}

void esi_sync_process_ended(struct esi_sync *s, es_ref monitor, es_term reason)
{
    char text[128];
    for (struct esi_partner *p = s->partners; p; p = p->next) {
        if (es_pid_is_none(p->resolver) || !es_ref_equal(p->resolver_monitor, monitor) ||
            !es_is_none(p->own_ops))
            continue;
        es_print(text, sizeof text, reason);
        es_log(ES_LOG_WARNING,
               "the process that compares the global names with those of %s has ended with %s; it is started "
               "again",
               es_atom_text(p->node), text);
        partner_resolve(s, p);
    }
}

static void take_lock(const struct esi_sync *s, struct esi_partner *partner, es_term lock_id)
{
    es_builder *b = es_builder_new();
    esi_names_build(s->names, b);
    es_term own_names = es_builder_finish(b);
    cast(partner, ES_TUPLE(exchange, es_node_name(), own_names, ES_NIL, partner->his_tag));
    es_drop(own_names);
    partner->lock_id = es_keep(lock_id);
    if (!es_is_none(partner->names))
        partner_resolve(s, partner);
}

static void take_names(const struct esi_sync *s, struct esi_partner *partner, es_term names)
{
    es_drop(partner->names);
    partner->names = es_keep(names);
    if (!es_is_none(partner->lock_id))
        partner_resolve(s, partner);
}

/* ---- the end of an exchange ---- */

static void apply(const struct esi_sync *s, es_term ops)
{
    es_term op, name, method;
    es_pid pid;
    while (es_get_cons(ops, &op, &ops))
        if (es_match(op, ES_TUPLE(insert, ES_TUPLE(&name, &pid, &method))))
            esi_names_insert(s->names, name, pid, method);
        else if (es_match(op, ES_TUPLE(delete_, &name)))
            esi_names_delete(s->names, name);
}

/* Another node knows `node`, so this one connects to it. If it cannot, esi_sync_down() follows. */
static void partner_connect(struct esi_partner *partner)
{
    ESI_RETRY(es_monitor_node(partner->node, true));
    ESI_RETRY(es_send(ES_AT(global_name_server, partner->node),
                      ES_TUPLE(es_am_gen_cast, ES_TUPLE(in_sync, es_node_name(), true))));
}

/* `nodes` is a list of {Node, Version}. `ends`: an exchange with one of them that goes on is not needed. */
static void learn(struct esi_sync *s, es_term nodes, es_atom except, bool ends)
{
    es_term entry;
    es_atom node;
    int64_t version;
    while (es_get_cons(nodes, &entry, &nodes)) {
        if (!es_match(entry, ES_TUPLE(&node, &version)) || es_atom_equal(node, es_node_name()) ||
            es_atom_equal(node, except) || esi_cleartext_ignores(&s->names->outside, node))
            continue;
        struct esi_partner *partner = partner_of(s, node);
        bool is_new = !partner || !partner->is_known;
        if (!partner)
            partner = partner_add(s, node);
        if (ends && partner->my_tag) {
            cancel_lock(s, node, partner->my_tag, ES_T(es_am_none), es_nil());
            partner_reset(partner);
        }
        partner->is_known = true;
        partner->is_removing = false;
        partner->version = version;
        if (is_new || ends)
            partner_connect(partner);
    }
}

static void build_all(es_builder *b, es_term list)
{
    for (es_term head; es_get_cons(list, &head, &list);)
        es_build(b, head);
}

void esi_sync_build_known(const struct esi_sync *s, es_builder *b, bool has_versions)
{
    es_build_list(b);
    for (const struct esi_partner *p = s->partners; p; p = p->next)
        if (p->is_known && has_versions)
            es_build(b, ES_TUPLE(p->node, p->version));
        else if (p->is_known)
            es_build(b, p->node);
    es_build_end(b);
}

bool esi_sync_is_done(const struct esi_sync *s)
{
    size_t known = 0;
    for (const struct esi_partner *p = s->partners; p; p = p->next) {
        if (p->my_tag)
            return false;
        known += p->is_known && esi_route_is_up(p->node);
    }
    return known >= es_nodes(NULL, 0); /* a `nodeup` may still be on its way */
}

/* The names of both sides are the same: tells the nodes of this side. */
static void partner_finish(struct esi_sync *s, struct esi_partner *partner, es_term his_ops,
                           es_term his_known)
{
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build(b, new_nodes);
    es_build(b, es_node_name());
    es_build_list(b);
    build_all(b, partner->own_ops);
    build_all(b, his_ops);
    es_build_end(b);
    es_build(b, ES_NIL);
    es_build_list(b);
    es_build(b, ES_TUPLE(partner->node, partner->version));
    build_all(b, his_known);
    es_build_end(b);
    es_build(b, ES_LIST(ES_TUPLE(vsn, VERSION), ES_TUPLE(lock_, partner->lock_id)));
    es_build_end(b);
    es_term news = es_builder_finish(b);
    b = es_builder_new();
    esi_sync_build_known(s, b, false);
    es_term known = es_builder_finish(b);
    apply(s, es_tuple_get(news, 2));
    cancel_lock(s, partner->node, partner->my_tag, ES_T(news), known);
    learn(s, his_known, partner->node, true);
    es_drop(news);
    es_drop(known);
    partner_reset(partner);
    partner->is_known = true;
}

static void take_own_ops(struct esi_sync *s, struct esi_partner *partner, es_term own, es_term his)
{
    es_builder *b = es_builder_new();
    esi_sync_build_known(s, b, true);
    es_term known = es_builder_finish(b);
    cast(partner, ES_TUPLE(resolved, es_node_name(), his, known, unused, ES_NIL, partner->his_tag));
    es_drop(known);
    partner->own_ops = es_keep(own);
    if (!es_pid_is_none(partner->resolver))
        es_demonitor(partner->resolver_monitor, ES_DEMONITOR_FLUSH);
    if (!es_is_none(partner->his_ops))
        partner_finish(s, partner, partner->his_ops, partner->his_known);
}

static void take_his_ops(struct esi_sync *s, struct esi_partner *partner, es_term ops, es_term his_known)
{
    if (!es_is_none(partner->own_ops)) {
        partner_finish(s, partner, ops, his_known);
        return;
    }
    partner->his_ops = es_keep(ops);
    partner->his_known = es_keep(his_known);
}

/* ---- losses ---- */

/* This node will lose the other one on purpose, and tells nobody of it. */
static void partner_remove(const struct esi_sync *s, struct esi_partner *partner)
{
    cancel_lock(s, partner->node, partner->my_tag, ES_T(es_am_none), es_nil());
    partner_reset(partner);
    partner->is_known = false;
    partner->is_removing = true;
}

void esi_sync_down(struct esi_sync *s, es_atom node)
{
    struct esi_partner *partner = partner_of(s, node);
    if (!partner)
        return;
    bool tells = !partner->is_removing && esi_is_member && esi_node.state == ESI_NODE_UP;
    partner_remove(s, partner);
    partner_free(s, partner);
    if (tells)
        tell_others(s, node, ES_TUPLE(lost_connection, es_node_name(), s->life, ++s->loss_count, node));
}

/* Is the loss new? Then it is noted. */
static bool loss_note(struct esi_sync *s, es_atom reporter, es_term life, int64_t number, es_atom lost)
{
    struct esi_sync_loss **at = &s->losses;
    int64_t now_ns = es_now_ns();
    while (*at && !(es_atom_equal((*at)->reporter, reporter) && es_atom_equal((*at)->lost, lost)))
        if ((*at)->until_ns < now_ns) {
            struct esi_sync_loss *old = *at;
            *at = old->next;
            es_drop(old->life);
            es_free(old);
        } else {
            at = &(*at)->next;
        }
    struct esi_sync_loss *loss = *at;
    if (loss && es_equal(loss->life, life) && loss->number >= number)
        return false;
    if (!loss) {
        loss = es_alloc(sizeof *loss);
        *loss = (struct esi_sync_loss){.reporter = reporter, .lost = lost};
        *at = loss;
    }
    es_drop(loss->life);
    loss->life = es_keep(life);
    loss->number = number;
    loss->until_ns = now_ns + LOSS_KEPT_S * INT64_C(1000000000);
    return true;
}

static void say_that_it_goes(es_atom node)
{
    es_log(ES_LOG_WARNING, "disconnects from %s, which other nodes have lost: a node is in one cluster only",
           es_atom_text(node));
}

static void take_loss(struct esi_sync *s, es_term message)
{
    es_atom reporter, lost;
    es_term life;
    int64_t number;
    if (!es_match(message, ES_TUPLE(lost_connection, &reporter, &life, &number, &lost)) ||
        !loss_note(s, reporter, life, number, lost))
        return;
    tell_others(s, reporter, ES_T(message));
    struct esi_partner *partner = partner_of(s, es_atom_equal(lost, es_node_name()) ? reporter : lost);
    if (!partner || !(partner->is_known || partner->is_pending))
        return;
    say_that_it_goes(partner->node);
    tell(partner, ES_TUPLE(remove_connection, es_node_name()));
    partner_remove(s, partner);
}

static void take_removal(const struct esi_sync *s, struct esi_partner *partner)
{
    if (!partner->is_known && !partner->is_pending)
        return;
    say_that_it_goes(partner->node);
    es_disconnect_node(partner->node);
    partner_remove(s, partner);
}

/* ---- all messages ---- */

/* A message of an exchange ends with the tag of this node. Returns the partner; NULL: the exchange is an old
 * one, whose lock may still be set. */
static struct esi_partner *partner_in_exchange(const struct esi_sync *s, es_atom node, int64_t my_tag)
{
    struct esi_partner *partner = partner_of(s, node);
    if (partner && partner->my_tag == my_tag && my_tag)
        return partner;
    cancel_lock(s, node, my_tag, ES_T(es_am_none), es_nil());
    return NULL;
}

static void take_in_exchange(struct esi_sync *s, es_term message)
{
    es_atom node;
    es_term a, b;
    int64_t tag;
    struct esi_partner *partner;
    if (es_match(message, ES_TUPLE(lock_is_set, &node, &tag, &a))) {
        if ((partner = partner_in_exchange(s, node, tag)))
            take_lock(s, partner, a);
    } else if (es_match(message, ES_TUPLE(exchange, &node, &a, ES_ANY, &tag))) {
        if ((partner = partner_in_exchange(s, node, tag)))
            take_names(s, partner, a);
    } else if (es_match(message, ES_TUPLE(exchange_ops, &node, &tag, &a, &b))) {
        if ((partner = partner_in_exchange(s, node, tag)))
            take_own_ops(s, partner, a, b);
    } else if (es_match(message, ES_TUPLE(resolved, &node, &a, &b, ES_ANY, ES_ANY, &tag))) {
        if ((partner = partner_in_exchange(s, node, tag)))
            take_his_ops(s, partner, a, b);
    }
}

bool esi_sync_take(struct esi_sync *s, es_term message)
{
    es_atom node, label;
    es_term version, ops, nodes, lock_id;
    es_pid pid;
    int64_t my_tag, his_tag;
    struct esi_partner *partner;
    if (es_match(message, ES_TUPLE(init_connect, &version, &node, ES_TUPLE(locker, ES_ANY, ES_ANY, &pid)))) {
        if ((partner = partner_of(s, node)))
            take_init(s, partner, version, pid);
    } else if (es_match(message, ES_TUPLE(init_connect_ack, &node, &my_tag, &his_tag))) {
        if ((partner = partner_of(s, node)))
            take_ack(s, partner, my_tag, his_tag);
    } else if (es_match(message, ES_TUPLE(cancel_connect, &node, &my_tag))) {
        if ((partner = partner_of(s, node)) && partner->my_tag == my_tag)
            partner_begin_again(s, partner);
    } else if (es_match(message, ES_TUPLE(lock_set, &pid, ES_ANY, ES_ANY, &my_tag))) {
        ESI_RETRY(es_send(s->locker, message)); /* from the locker of another node: that one speaks to ours */
    } else if (es_match(message, ES_TUPLE(new_nodes, ES_ANY, &ops, ES_ANY, &nodes,
                                          ES_LIST(ES_ANY, ES_TUPLE(lock_, &lock_id))))) {
        if (esi_locks_is_set(s->locks, lock_id)) { /* otherwise the sender has lost this node meanwhile */
            learn(s, nodes, es_node_name(), false);
            apply(s, ops);
        }
    } else if (es_match(message, ES_TUPLE(in_sync, &node, ES_ANY))) {
        if ((partner = partner_of(s, node)) && partner->my_tag) {
            cancel_lock(s, node, partner->my_tag, ES_T(es_am_none), es_nil());
            partner_reset(partner);
        }
    } else if (es_match(message, ES_TUPLE(remove_connection, &node))) {
        if ((partner = partner_of(s, node)))
            take_removal(s, partner);
    } else if (es_get_atom(es_tuple_get(message, 0), &label) && es_atom_equal(label, lost_connection)) {
        take_loss(s, message);
    } else {
        take_in_exchange(s, message);
        return false;
    }
    return true;
}
