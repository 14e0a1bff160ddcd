/* connection_table.c - a list of nodes with their carriers, under a lock. There are few nodes. */
#include "cluster/conn/connection_table.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"
#include "term/atom.h"

struct route {
    es_atom node;
    es_pid carrier;
    bool is_up, is_visible, is_given_up, has_failed;
    int64_t waiting;
    uint64_t flags;
};

/* Guards the list. No other lock is taken while it is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct route *routes;
static size_t route_count, route_room;

/* The carriers that were looked up last, which are found without the lock. Only a thread that holds the lock
 * writes here. An entry may give a carrier that another one has replaced: then that one has ended. */
static struct {
    _Atomic(uint64_t) node; /* 0: none */
    _Atomic(uint64_t) carrier;
} recent[64];

static void recent_set(es_atom node, uint64_t carrier)
{
    size_t at = esi_atom_index(node) % (sizeof recent / sizeof *recent);
    /* release: a thread that reads the new carrier sees the 0, or the new node, afterwards. */
    atomic_store_explicit(&recent[at].node, 0, memory_order_release);
    atomic_store_explicit(&recent[at].carrier, carrier, memory_order_release);
    atomic_store_explicit(&recent[at].node, carrier ? node.w : 0, memory_order_release);
}

/* Returns the id of the carrier; 0: look under the lock. */
static uint64_t recent_find(es_atom node)
{
    size_t at = esi_atom_index(node) % (sizeof recent / sizeof *recent);
    /* acquire: pairs with the releases in recent_set(). The node is read again, since both may have changed.
     * */
    if (atomic_load_explicit(&recent[at].node, memory_order_acquire) != node.w)
        return 0;
    uint64_t carrier = atomic_load_explicit(&recent[at].carrier, memory_order_acquire);
    bool is_same = atomic_load_explicit(&recent[at].node, memory_order_acquire) == node.w;
    return is_same && !esi_process_has_ended(carrier) ? carrier : 0;
}

/* Under the lock. Removes the routes of carriers that have ended: one that was killed, or had no memory, has
 * not called esi_route_drop(). */
static struct route *route_of(es_atom node)
{
    for (size_t i = route_count; i-- > 0;)
        if (esi_process_has_ended(routes[i].carrier.id))
            routes[i] = routes[--route_count];
    for (size_t i = 0; i < route_count; i++)
        if (es_atom_equal(routes[i].node, node))
            return &routes[i];
    return NULL;
}

es_pid esi_route_find(es_atom node)
{
    if (esi_home.w)
        node = esi_home;
    es_pid carrier = {recent_find(node), 0, 0};
    if (carrier.id)
        return carrier;
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_of(node);
    if (route) {
        carrier = route->carrier;
        recent_set(node, carrier.id);
    }
    esi_uninterrupted_unlock(&lock, before);
    return carrier;
}

static struct route *route_add(es_atom node)
{
    if (route_count == route_room) {
        size_t room = route_room ? 2 * route_room : 16;
        struct route *larger = esi_realloc(routes, room * sizeof *larger);
        if (!larger)
            return NULL;
        routes = larger;
        route_room = room;
    }
    routes[route_count] = (struct route){.node = node};
    return &routes[route_count++];
}

es_pid esi_route_claim(es_atom node, es_pid carrier)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_of(node);
    if (!route) {
        route = route_add(node);
        if (route)
            route->carrier = carrier;
    }
    es_pid now = route ? route->carrier : ES_NO_PID;
    esi_uninterrupted_unlock(&lock, before);
    return now;
}

void esi_route_up(es_atom node, es_pid carrier, bool is_visible)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_of(node);
    if (route && es_pid_equal(route->carrier, carrier)) {
        route->is_up = true;
        route->is_visible = is_visible;
    }
    esi_uninterrupted_unlock(&lock, before);
}

bool esi_route_is_up(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_of(node);
    bool is_up = route && route->is_up;
    esi_uninterrupted_unlock(&lock, before);
    return is_up;
}

void esi_route_set_flags(es_atom node, uint64_t flags)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_of(node);
    if (route)
        route->flags = flags;
    esi_uninterrupted_unlock(&lock, before);
}

uint64_t esi_route_flags(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct route *route = route_of(node);
    const uint64_t flags = route ? route->flags : 0;
    esi_uninterrupted_unlock(&lock, before);
    return flags;
}

void esi_route_give_up(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_of(node);
    if (route)
        route->is_given_up = true;
    esi_uninterrupted_unlock(&lock, before);
}

bool esi_route_is_given_up(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct route *route = route_of(node);
    bool is_given_up = route && route->is_given_up;
    esi_uninterrupted_unlock(&lock, before);
    return is_given_up;
}

static struct route *route_by_id(uint64_t carrier)
{
    for (size_t i = 0; i < route_count; i++)
        if (routes[i].carrier.id == carrier)
            return &routes[i];
    return NULL;
}

void esi_route_fail(uint64_t carrier)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_by_id(carrier);
    if (route)
        route->has_failed = true;
    esi_uninterrupted_unlock(&lock, before);
}

bool esi_route_has_failed(uint64_t carrier)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct route *route = route_by_id(carrier);
    bool has_failed = route && route->has_failed;
    esi_uninterrupted_unlock(&lock, before);
    return has_failed;
}

int64_t esi_route_wait(uint64_t carrier, int64_t bytes)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_by_id(carrier);
    int64_t waiting = route ? route->waiting += bytes : 0;
    esi_uninterrupted_unlock(&lock, before);
    return waiting;
}

void esi_route_drop(es_atom node, es_pid carrier)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct route *route = route_of(node);
    if (route && es_pid_equal(route->carrier, carrier)) {
        recent_set(node, 0);
        *route = routes[--route_count];
    }
    esi_uninterrupted_unlock(&lock, before);
}

es_pid esi_route_any(es_atom *node)
{
    es_pid carrier = ES_NO_PID;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = 0; i < route_count && es_pid_is_none(carrier); i++) {
        if (!strchr(es_atom_text(routes[i].node), '@'))
            continue; /* an isolated child */
        carrier = routes[i].carrier;
        *node = routes[i].node;
    }
    esi_uninterrupted_unlock(&lock, before);
    return carrier;
}

void esi_route_clear(void)
{
    for (size_t i = 0; i < sizeof recent / sizeof *recent; i++)
        atomic_store_explicit(&recent[i].node, 0, memory_order_relaxed); /* no other thread runs */
    esi_free(routes);
    routes = NULL;
    route_count = route_room = 0;
}

size_t esi_route_list(bool is_visible, es_atom *nodes, es_pid *carriers, size_t most)
{
    size_t count = 0;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = 0; i < route_count; i++) {
        if (!routes[i].is_up || routes[i].is_visible != is_visible ||
            esi_process_has_ended(routes[i].carrier.id))
            continue;
        if (count < most)
            nodes[count] = routes[i].node;
        if (count < most && carriers)
            carriers[count] = routes[i].carrier;
        count++;
    }
    esi_uninterrupted_unlock(&lock, before);
    return count;
}
