/* locker.c - the process that locks the global names when two parts of a cluster meet.
 *
 * Each of the two lockers locks its own part with the same id, which names both. One of them begins, at the
 * time that it chose; if the other cannot lock its part, both release theirs and try again later.
 *
 * Its messages do not wait for a busy connection. An exchange has only a few. */
#include "cluster/global/locker.h"

#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include "base/assert.h"
#include "behaviour/retry.h"
#include "cluster/conn/connection_table.h"
#include "cluster/global/transaction.h"
#include "cluster/signal/send.h"
#include "term/atom.h"

ES_ATOMS(global, global_name_server, partner, cancel, lock_set, lock_is_set);

/* After a failure the locker waits longer than this, so that the other one can begin. */
enum { FIRST_MS = 200, PAUSE_MS = 1000, PAUSE_MAX_MS = 3000 };

struct partner {
    struct partner *next;
    es_atom node;
    es_pid locker;
    int64_t peer_tag, local_tag;
};

struct locker {
    es_pid server;
    struct partner *partners;
    int64_t pause_ms;
};

static struct partner *partner_of(const struct locker *l, es_atom node)
{
    struct partner *p = l->partners;
    while (p && !es_atom_equal(p->node, node))
        p = p->next;
    return p;
}

static void partner_remove(struct locker *l, es_atom node, int64_t local_tag)
{
    struct partner **at = &l->partners;
    while (*at && !(es_atom_equal((*at)->node, node) && (*at)->local_tag == local_tag))
        at = &(*at)->next;
    if (*at) {
        struct partner *gone = *at;
        *at = gone->next;
        es_free(gone);
    }
}

static void partner_add(struct locker *l, struct partner values)
{
    struct partner *p = es_alloc(sizeof *p);
    *p = values;
    p->next = l->partners;
    l->partners = p;
    l->pause_ms = FIRST_MS;
}

/* Notifies the peer's locker, through its global_name_server, whether this part is locked. */
static void notify_partner(const struct partner *p, bool is_set)
{
    const es_literal notice = ES_TUPLE(lock_set, es_self(), is_set, ES_NIL, p->peer_tag);
    ESI_RETRY(esi_remote_send_exempt(ES_AT(global_name_server, p->node),
                                     es_lend(ES_TUPLE(es_am_gen_cast, notice))));
}

static void send_all(es_term nodes, es_term message)
{
    es_term node;
    es_name at = {.name = global_name_server};
    while (es_get_cons(nodes, &node, &nodes))
        if (es_get_atom(node, &at.node) && esi_conn_table_is_up(at.node))
            ESI_RETRY(esi_remote_send_exempt(at, es_lend(ES_TUPLE(es_am_gen_cast, message))));
}

/* Both parts are locked. Waits until global_name_server has exchanged the names, and releases the lock. */
static void wait_for_end(struct locker *l, const struct partner *p, es_term id, es_term nodes)
{
    es_term message, others;
    es_atom node = p->node;
    int64_t local_tag = p->local_tag;
    ESI_RETRY(es_send(l->server, ES_TUPLE(es_am_gen_cast, ES_TUPLE(lock_is_set, node, local_tag, id))));
    es_receive
        es_case(ES_TUPLE(cancel, node, local_tag, &message, &others)) {
            if (!es_is(message, es_am_none))
                send_all(others, message);
        }
    esi_transaction_end(id, nodes);
    partner_remove(l, node, local_tag);
    l->pause_ms = 0;
}

/* The id of the lock for both parts. */
#define LOCK_ID(a, b) \
    ES_TUPLE(global, es_compare(es_lend(a), es_lend(b)) < 0 ? ES_LIST((a), (b)) : ES_LIST((b), (a)))

/* Locks this part first, and waits for the answer of the peer's locker. */
static void begin_with(struct locker *l, struct partner *p)
{
    es_pid self = es_self();
    es_term id = es_keep(LOCK_ID(self, p->locker)), nodes;
    es_atom node = p->node;
    int64_t local_tag = p->local_tag;
    bool is_set = false, is_cancelled = false;
    if (esi_transaction_begin(id, node, &nodes)) {
        notify_partner(p, true);
        es_receive {
            es_case(ES_TUPLE(lock_set, p->locker, &is_set, ES_ANY, local_tag)) {
            }
            es_case(ES_TUPLE(lock_set, p->locker, false, ES_ANY)) { /* the peer does not know the exchange */
            }
            es_case(ES_TUPLE(cancel, node, local_tag, ES_ANY, ES_ANY))
                is_cancelled = true;
        }
        if (is_set)
            wait_for_end(l, p, id, nodes);
        else
            esi_transaction_end(id, nodes);
        if (is_cancelled)
            partner_remove(l, node, local_tag);
    }
    es_drop(id);
}

/* The other locker has locked its part. */
static void answer(struct locker *l, es_pid other, int64_t local_tag)
{
    es_pid self = es_self();
    struct partner *p = partner_of(l, esi_atom_of_index(other.node));
    if (!p || p->local_tag != local_tag) { /* an old exchange */
        ESI_RETRY(esi_send_exempt(es_lend(other), es_lend(ES_TUPLE(lock_set, self, false, ES_NIL))));
        return;
    }
    es_term id = es_keep(LOCK_ID(self, other)), nodes;
    bool is_set = esi_transaction_begin(id, (es_atom){0}, &nodes);
    notify_partner(p, is_set);
    if (is_set)
        wait_for_end(l, p, id, nodes);
    es_drop(id);
}

/* Begins with a random partner, so that the nodes choose differently. */
static void begin(struct locker *l)
{
    uint64_t count = 0;
    for (const struct partner *p = l->partners; p; p = p->next)
        count++;
    esi_assert(count > 0);
    struct partner *p = l->partners;
    for (uint64_t skip = es_random() % count; skip > 0; skip--)
        p = p->next;
    l->pause_ms = PAUSE_MS + (int64_t)(es_random() % (PAUSE_MAX_MS - PAUSE_MS));
    begin_with(l, p);
}

void esi_locker_main(es_term server)
{
    struct locker l = {.pause_ms = FIRST_MS};
    struct partner new = {0};
    es_atom node;
    es_pid other;
    int64_t local_tag;
    es_get_pid(server, &l.server);
    for (;;)
        es_receive {
            es_case(ES_TUPLE(partner, &new.node, &new.locker, &new.peer_tag, &new.local_tag))
                partner_add(&l, new);
            es_case(ES_TUPLE(cancel, &node, &local_tag, ES_ANY, ES_ANY))
                partner_remove(&l, node, local_tag);
            es_case(ES_TUPLE(lock_set, &other, true, ES_ANY, &local_tag))
                answer(&l, other, local_tag);
            es_case(ES_ANY) {
            }
            es_after(l.partners ? l.pause_ms : ES_INFINITY)
                begin(&l);
        }
}
