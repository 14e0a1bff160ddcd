/* connection_table.c - maps each node to its connection process. There are few nodes, so the table is an
 * array under a lock.
 *
 * The path of a message does not take that lock. It finds two records of an entry in hash tables: the route by
 * the node, and the traffic by the connection process.
 *
 * I1  A chain only grows, at its head. A record with `conn` 0 is free for another entry of that chain. Only the
 *     holder of the table's lock writes a head, `conn` or `node`. No record is ever freed, since a thread outside
 *     the runtime may send while the node stops. So none comes from esi_alloc(), whose injected faults must not
 *     depend on earlier simulated worlds.
 * I2  `node` changes only while `conn` is 0. So a reader that finds one `conn` before and after it has the pair.
 * I3  The `conn` of a traffic record changes under that record's lock too. So bytes that are counted late never
 *     count for a later connection.
 *
 * All atomic operations are seq_cst. */
#include "cluster/conn/connection_table.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "link/partition.h"
#include "platform/clock.h"
#include "platform/spin.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"
#include "term/atom.h"

struct route {
    struct route *next;
    _Atomic(uint64_t) conn, node;
};

struct counts {
    int64_t queued_bytes, in_bytes, out_bytes;
    bool has_failed;
};

struct traffic {
    struct traffic *next;
    _Atomic(uint64_t) conn;
    char apart[56];
    struct esi_spin lock; /* guards `counts` */
    struct counts counts;
    char apart_from_next[56];
};

struct entry {
    es_atom node;
    es_pid conn, urgent_sender;
    bool is_up, is_visible, is_urgent_up;
    enum esi_conn_phase phase;
    uint64_t serial, flags;
    int64_t up_ns;
    struct route *route; /* NULL: the connection is lost */
    struct traffic *traffic;
};

/* Guards the list. Only the lock of a traffic record is taken while it is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct entry *entries;
static size_t entry_count, entry_capacity;

static _Atomic(struct route *) routes[ESI_PARTITIONS];
static _Atomic(struct traffic *) traffics[ESI_PARTITIONS];

/* ---- without the table's lock ---- */

es_pid esi_conn_table_find(es_atom node)
{
    if (esi_home.w)
        node = esi_home;
    for (const struct route *route = routes[esi_partition_of(node.w)]; route; route = route->next) {
        const uint64_t conn = route->conn;
        if (conn && route->node == node.w && route->conn == conn && !esi_process_has_ended(conn))
            return (es_pid){.id = conn};
    }
    return ES_NO_PID;
}

/* Adds `more` to the counts of `conn`, and returns the sums; zeros if it has no entry. */
static struct counts traffic_add(uint64_t conn, struct counts more)
{
    struct counts sums = {0};
    struct traffic *traffic = conn ? traffics[esi_partition_of(conn)] : NULL;
    while (traffic && traffic->conn != conn)
        traffic = traffic->next;
    if (!traffic)
        return sums;
    const uint32_t before = esi_uninterrupted_begin();
    esi_spin_lock(&traffic->lock);
    if (traffic->conn == conn) { /* I3 */
        traffic->counts.queued_bytes += more.queued_bytes;
        traffic->counts.in_bytes += more.in_bytes;
        traffic->counts.out_bytes += more.out_bytes;
        traffic->counts.has_failed |= more.has_failed;
        sums = traffic->counts;
    }
    esi_spin_unlock(&traffic->lock);
    esi_uninterrupted_end(before);
    return sums;
}

static struct counts traffic_read(uint64_t conn)
{
    return traffic_add(conn, (struct counts){0});
}

void esi_conn_table_fail(uint64_t conn)
{
    traffic_add(conn, (struct counts){.has_failed = true});
}

bool esi_conn_table_has_failed(uint64_t conn)
{
    return traffic_read(conn).has_failed;
}

int64_t esi_conn_table_add_bytes(uint64_t conn, int64_t bytes)
{
    return traffic_add(conn, (struct counts){.queued_bytes = bytes}).queued_bytes;
}

void esi_conn_table_add_traffic(uint64_t conn, int64_t in_bytes, int64_t out_bytes)
{
    traffic_add(conn, (struct counts){.in_bytes = in_bytes, .out_bytes = out_bytes});
}

/* ---- the caller holds the table's lock ---- */

/* Returns a free record in the chain of `node`; NULL: no memory. */
static struct route *route_find_free(es_atom node)
{
    _Atomic(struct route *) *head = &routes[esi_partition_of(node.w)];
    for (struct route *route = *head; route; route = route->next)
        if (!route->conn)
            return route;
    struct route *route = calloc(1, sizeof *route);
    if (!route)
        return NULL;
    route->next = *head;
    *head = route;
    return route;
}

/* Returns a free record in the chain of `conn`; NULL: no memory. */
static struct traffic *traffic_find_free(uint64_t conn)
{
    _Atomic(struct traffic *) *head = &traffics[esi_partition_of(conn)];
    for (struct traffic *traffic = *head; traffic; traffic = traffic->next)
        if (!traffic->conn)
            return traffic;
    struct traffic *traffic = calloc(1, sizeof *traffic);
    if (!traffic)
        return NULL;
    esi_spin_init(&traffic->lock);
    traffic->next = *head;
    *head = traffic;
    return traffic;
}

static void traffic_assign(struct traffic *traffic, uint64_t conn)
{
    esi_spin_lock(&traffic->lock);
    traffic->conn = conn;
    traffic->counts = (struct counts){0};
    esi_spin_unlock(&traffic->lock);
}

static void entry_lose(struct entry *entry)
{
    if (!entry->route)
        return;
    esi_assert(entry->route->conn == entry->conn.id);
    entry->route->conn = 0;
    entry->route = NULL;
    entry->is_up = false;
}

static void entry_remove(struct entry *entry)
{
    entry_lose(entry);
    traffic_assign(entry->traffic, 0);
    *entry = entries[--entry_count];
}

/* Also removes the entries of processes that have ended: a process that was killed, or ran out of memory, has
 * not called esi_conn_table_drop(). */
static struct entry *entry_of(es_atom node)
{
    for (size_t i = entry_count; i-- > 0;)
        if (esi_process_has_ended(entries[i].conn.id))
            entry_remove(&entries[i]);
    for (size_t i = 0; i < entry_count; i++)
        if (entries[i].route && es_atom_equal(entries[i].node, node))
            return &entries[i];
    return NULL;
}

static struct entry *entry_by_id(uint64_t conn)
{
    for (size_t i = 0; i < entry_count; i++)
        if (entries[i].conn.id == conn)
            return &entries[i];
    return NULL;
}

static struct entry *entry_add(es_atom node, es_pid conn)
{
    if (entry_count == entry_capacity) {
        size_t capacity = entry_capacity ? 2 * entry_capacity : 16;
        struct entry *larger = esi_realloc(entries, capacity * sizeof *larger);
        if (!larger)
            return NULL;
        entries = larger;
        entry_capacity = capacity;
    }
    struct route *route = route_find_free(node);
    struct traffic *traffic = route ? traffic_find_free(conn.id) : NULL;
    if (!traffic)
        return NULL;
    traffic_assign(traffic, conn.id); /* first, so that a sender that finds the route can count its bytes */
    route->node = node.w;
    route->conn = conn.id;
    esi_assert(entry_count < entry_capacity);
    entries[entry_count] = (struct entry){.node = node, .conn = conn, .route = route, .traffic = traffic};
    return &entries[entry_count++];
}

/* ---- these take the table's lock ---- */

es_pid esi_conn_table_claim(es_atom node, es_pid conn)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_of(node);
    if (!entry)
        entry = entry_add(node, conn);
    es_pid now = entry ? entry->conn : ES_NO_PID;
    esi_uninterrupted_unlock(&lock, before);
    return now;
}

void esi_conn_table_up(es_atom node, es_pid conn, bool is_visible)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_of(node);
    if (entry && es_pid_equal(entry->conn, conn)) {
        entry->is_up = true;
        entry->up_ns = (int64_t)esi_clock_now_ns();
        entry->is_visible = is_visible;
    }
    esi_uninterrupted_unlock(&lock, before);
}

bool esi_conn_table_is_up(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_of(node);
    bool is_up = entry && entry->is_up;
    esi_uninterrupted_unlock(&lock, before);
    return is_up;
}

void esi_conn_table_lose(es_pid conn)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_by_id(conn.id);
    if (entry)
        entry_lose(entry);
    esi_uninterrupted_unlock(&lock, before);
}

es_pid esi_conn_table_find_lost(es_atom node)
{
    es_pid conn = ES_NO_PID;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = 0; i < entry_count; i++) {
        const struct entry *e = &entries[i];
        if (!e->route && es_atom_equal(e->node, node) && !esi_process_has_ended(e->conn.id))
            conn = e->conn;
    }
    esi_uninterrupted_unlock(&lock, before);
    return conn;
}

void esi_conn_table_set_flags(es_atom node, uint64_t flags)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_of(node);
    if (entry)
        entry->flags = flags;
    esi_uninterrupted_unlock(&lock, before);
}

uint64_t esi_conn_table_flags(es_atom node)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct entry *entry = entry_of(node);
    const uint64_t flags = entry ? entry->flags : 0;
    esi_uninterrupted_unlock(&lock, before);
    return flags;
}

struct esi_conn_attempt esi_conn_table_attempt(es_atom node)
{
    struct esi_conn_attempt attempt = {0};
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct entry *entry = entry_of(node);
    if (entry)
        attempt = (struct esi_conn_attempt){entry->conn, entry->phase, entry->serial};
    esi_uninterrupted_unlock(&lock, before);
    return attempt;
}

void esi_conn_table_set_attempt(struct esi_conn_attempt attempt)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_by_id(attempt.conn.id);
    if (entry) {
        entry->phase = attempt.phase;
        entry->serial = attempt.serial;
    }
    esi_uninterrupted_unlock(&lock, before);
}

es_atom esi_conn_table_node(uint64_t conn)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct entry *entry = entry_by_id(conn);
    const es_atom node = entry ? entry->node : (es_atom){0};
    esi_uninterrupted_unlock(&lock, before);
    return node;
}

static bool entry_has_urgent_sender(const struct entry *entry)
{
    return entry->urgent_sender.id && !esi_process_has_ended(entry->urgent_sender.id);
}

struct esi_conn_urgent esi_conn_table_urgent(es_atom node)
{
    struct esi_conn_urgent urgent = {0};
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct entry *e = entry_of(node);
    if (e) {
        const struct counts c = traffic_read(e->conn.id);
        urgent = (struct esi_conn_urgent){
            .conn = e->conn, .flags = e->flags, .in_bytes = c.in_bytes, .out_bytes = c.out_bytes};
    }
    if (e && entry_has_urgent_sender(e)) {
        urgent.sender = e->urgent_sender;
        urgent.is_up = e->is_urgent_up;
    }
    esi_uninterrupted_unlock(&lock, before);
    return urgent;
}

bool esi_conn_table_set_urgent(es_pid conn, es_pid sender, bool is_up)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_by_id(conn.id);
    const bool is_set =
        entry && (!entry_has_urgent_sender(entry) || es_pid_equal(entry->urgent_sender, sender));
    if (is_set) {
        entry->urgent_sender = sender;
        entry->is_urgent_up = is_up;
    }
    esi_uninterrupted_unlock(&lock, before);
    return is_set;
}

size_t esi_conn_table_read(struct esi_conn_snapshot *out, size_t max)
{
    size_t count = 0;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = 0; i < entry_count && count < max; i++) {
        const struct entry *e = &entries[i];
        if (!e->route || !strchr(es_atom_text(e->node), '@') || esi_process_has_ended(e->conn.id))
            continue;
        const struct counts c = traffic_read(e->conn.id);
        out[count++] = (struct esi_conn_snapshot){e->node,  e->conn,    e->is_up,    e->is_visible,
                                                  e->up_ns, c.in_bytes, c.out_bytes, c.queued_bytes};
    }
    esi_uninterrupted_unlock(&lock, before);
    return count;
}

void esi_conn_table_drop(es_atom node, es_pid conn)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct entry *entry = entry_by_id(conn.id);
    if (entry && es_atom_equal(entry->node, node))
        entry_remove(entry);
    esi_uninterrupted_unlock(&lock, before);
}

es_pid esi_conn_table_any(es_atom *node)
{
    es_pid conn = ES_NO_PID;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = 0; i < entry_count && es_pid_is_none(conn); i++) {
        if (!strchr(es_atom_text(entries[i].node), '@'))
            continue; /* an isolated child */
        conn = entries[i].conn;
        *node = entries[i].node;
    }
    esi_uninterrupted_unlock(&lock, before);
    return conn;
}

void esi_conn_table_clear(void)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    while (entry_count > 0)
        entry_remove(&entries[0]);
    esi_free(entries);
    entries = NULL;
    entry_capacity = 0;
    esi_uninterrupted_unlock(&lock, before);
}

size_t esi_conn_table_list(bool is_visible, es_atom *nodes, es_pid *conns, size_t max)
{
    size_t count = 0;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = 0; i < entry_count; i++) {
        if (!entries[i].is_up || entries[i].is_visible != is_visible ||
            esi_process_has_ended(entries[i].conn.id))
            continue;
        if (count < max)
            nodes[count] = entries[i].node;
        if (count < max && conns)
            conns[count] = entries[i].conn;
        count++;
    }
    esi_uninterrupted_unlock(&lock, before);
    return count;
}
