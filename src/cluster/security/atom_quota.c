/* atom_quota.c - a list of the nodes that have made atoms, under a lock. It stays when a connection ends, and
 * when this node leaves the cluster. */
#include "cluster/security/atom_quota.h"

#include <engset/cluster.h>
#include <engset/logger.h>
#include <pthread.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "term/atom.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct user {
    struct user *next;
    es_atom node;
    uint32_t used;
} * users;
static uint32_t used_by_all;

/* Under the lock. NULL: it has made none. */
static struct user *user_of(es_atom node)
{
    struct user *user = users;
    while (user && !es_atom_equal(user->node, node))
        user = user->next;
    return user;
}

static uint32_t smaller(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

uint32_t esi_atom_quota_left(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct user *user = user_of(node);
    uint32_t used = user ? user->used : 0, all = esi_atom_limit() / 2;
    uint32_t left = smaller(used < ESI_ATOMS_PER_NODE ? ESI_ATOMS_PER_NODE - used : 0,
                            used_by_all < all ? all - used_by_all : 0);
    esi_uninterrupted_unlock(&lock, before);
    return left;
}

bool esi_atom_quota_is_spent(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct user *user = user_of(node);
    bool has_made = user && user->used > 0;
    esi_uninterrupted_unlock(&lock, before);
    return has_made && esi_atom_quota_left(node) == 0;
}

void esi_atom_quota_use(es_atom node, uint32_t count)
{
    enum { WARN_AT = ESI_ATOMS_PER_NODE / 5 * 4 };
    const uint32_t all = esi_atom_limit() / 2, warn_at_total = all / 5 * 4;
    uint32_t before = esi_uninterrupted_lock(&lock), used = 0, total = 0;
    struct user *user = user_of(node);
    if (!user) {
        user = esi_alloc(sizeof *user);
        if (user) {
            *user = (struct user){.next = users, .node = node};
            users = user;
        }
    }
    if (user) { /* without memory these do not count */
        user->used += count;
        used_by_all += count;
        used = user->used;
        total = used_by_all;
    }
    esi_uninterrupted_unlock(&lock, before);
    if (used >= WARN_AT && used - count < WARN_AT)
        es_log(ES_LOG_WARNING, "%s has created %u of the %d atoms that a node may create here",
               es_atom_text(node), used, ESI_ATOMS_PER_NODE);
    if (total >= warn_at_total && total - count < warn_at_total)
        es_log(
            ES_LOG_WARNING,
            "all nodes together have created %u of the %u atoms that they may create here; %s has created %u",
            total, all, es_atom_text(node), used);
}

void es_admit_node(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct user *user = user_of(node);
    if (user) {
        esi_assert(used_by_all >= user->used);
        used_by_all -= user->used;
        user->used = 0;
    }
    esi_uninterrupted_unlock(&lock, before);
}
