/* node_events.c - notifies subscribers when a visible node connects or disconnects.
 *
 * The connection process sends `nodeup`, and sets a node monitor for each subscriber (node_monitor.h), so
 * that `nodedown` needs no memory. */
#include "cluster/node/node_events.h"

#include <engset/cluster.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/send.h>
#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "cluster/conn/connection_table.h"
#include "cluster/node/node_monitor.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"

/* Guards the list, and ensures that a new subscriber monitors exactly the connections that were up before it.
 * The lock of conn/connection_table.c is taken while this one is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct subscriber {
    es_pid pid;
    bool wants_connection;
} * subscribers;
static size_t subscriber_count, subscriber_capacity;

/* Returns the index of `pid`, or subscriber_count if it is absent. Also removes the subscribers that have
 * ended. The caller holds the lock. */
static size_t subscriber_index(es_pid pid)
{
    size_t found = 0;
    for (size_t i = subscriber_count; i-- > 0;)
        if (esi_process_has_ended(subscribers[i].pid.id))
            subscribers[i] = subscribers[--subscriber_count];
    while (found < subscriber_count && !es_pid_equal(subscribers[found].pid, pid))
        found++;
    return found;
}

/* Returns false if there is no memory. The caller holds the lock. */
static bool subscriber_add(struct subscriber new)
{
    if (subscriber_count == subscriber_capacity) {
        size_t capacity = subscriber_capacity ? 2 * subscriber_capacity : 16;
        struct subscriber *larger = esi_realloc(subscribers, capacity * sizeof *larger);
        if (!larger)
            return false;
        subscribers = larger;
        subscriber_capacity = capacity;
    }
    esi_assert(subscriber_count < subscriber_capacity);
    subscribers[subscriber_count++] = new;
    return true;
}

/* Marks the connection as up, and returns a copy of the subscribers, which the caller frees. */
static struct subscriber *connection_is_up(es_atom node, bool is_visible, size_t *count)
{
    for (size_t capacity = 16;; capacity *= 2) {
        struct subscriber *copy = es_alloc(capacity * sizeof *copy);
        uint32_t before = esi_uninterrupted_lock(&lock);
        *count = subscriber_count;
        if (*count <= capacity) {
            esi_conn_table_up(node, es_self(), is_visible);
            if (*count > 0)
                memcpy(copy, subscribers, *count * sizeof *copy);
        }
        esi_uninterrupted_unlock(&lock, before);
        if (*count <= capacity)
            return copy;
        es_free(copy);
    }
}

void esi_node_events_up(es_atom node, bool is_visible)
{
    size_t count;
    struct subscriber *notified = connection_is_up(node, is_visible, &count);
    for (size_t i = 0; i < count && is_visible; i++) {
        es_err error = notified[i].wants_connection
                           ? es_send(notified[i].pid, ES_TUPLE(es_am_nodeup, node, es_self()))
                           : es_send(notified[i].pid, ES_TUPLE(es_am_nodeup, node));
        if (error != ES_OK || esi_node_monitor(notified[i].pid, node, es_self(), true) != ES_OK)
            es_exit(es_am_system_limit); /* ends the connection, so that no subscriber misses an event */
    }
    es_free(notified);
}

static es_err subscribe(bool is_on, bool wants_connection)
{
    enum { NODES_MAX = 1024 };
    es_pid self = es_self();
    if (es_pid_is_none(self))
        return es_fail(ES_ENOPROC, "monitor_nodes: the caller is not a process");
    es_atom *nodes = es_alloc(NODES_MAX * sizeof *nodes);
    es_pid *connections = es_alloc(NODES_MAX * sizeof *connections);
    uint32_t before = esi_uninterrupted_lock(&lock);
    size_t slot = subscriber_index(self), count = 0;
    bool changes = (slot < subscriber_count) != is_on, has_memory = true;
    if (changes && is_on)
        has_memory = subscriber_add((struct subscriber){self, wants_connection});
    else if (changes)
        subscribers[slot] = subscribers[--subscriber_count];
    if (changes && has_memory)
        count = esi_conn_table_list(true, nodes, connections, NODES_MAX);
    esi_uninterrupted_unlock(&lock, before);
    es_err error = has_memory ? ES_OK : ES_ENOMEM;
    for (size_t i = 0; i < count && i < NODES_MAX && error == ES_OK; i++)
        error = esi_node_monitor(self, nodes[i], connections[i], is_on);
    es_free(nodes);
    es_free(connections);
    return error;
}

es_err es_monitor_nodes(bool is_on)
{
    return subscribe(is_on, false);
}

es_err esi_node_events_with_connections(void)
{
    return subscribe(true, true);
}

static void without_processes(void)
{
    esi_free(subscribers);
    subscribers = NULL;
    subscriber_count = subscriber_capacity = 0;
}

static struct esi_node_hooks hooks = {.without_processes = without_processes};

__attribute__((constructor(150))) static void node_events_register(void)
{
    esi_node_hooks_add(&hooks);
}
