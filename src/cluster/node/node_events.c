/* node_events.c - tells processes which visible nodes are connected.
 *
 * A carrier tells them of its connection. For the end of it they have a watch at the carrier (node_monitor.h),
 * which needs no memory then. */
#include "cluster/node/node_events.h"

#include <engset/cluster.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/send.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "cluster/node/node_monitor.h"
#include "cluster/conn/connection_table.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"

/* Guards the list, and that a new entry knows exactly the connections that were up before: conn/connection_table.c's lock is
 * taken while it is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct subscriber {
    es_pid pid;
    bool wants_carrier;
} * subscribers;
static size_t subscriber_count, subscriber_room;

/* Under the lock. Returns the place of `pid`; subscriber_count: it is not there. Removes those that ended. */
static size_t place_of(es_pid pid)
{
    size_t found = 0;
    for (size_t i = subscriber_count; i-- > 0;)
        if (esi_process_has_ended(subscribers[i].pid.id))
            subscribers[i] = subscribers[--subscriber_count];
    while (found < subscriber_count && !es_pid_equal(subscribers[found].pid, pid))
        found++;
    return found;
}

/* Under the lock. False: no memory. */
static bool subscriber_add(struct subscriber new)
{
    if (subscriber_count == subscriber_room) {
        size_t room = subscriber_room ? 2 * subscriber_room : 16;
        struct subscriber *larger = esi_realloc(subscribers, room * sizeof *larger);
        if (!larger)
            return false;
        subscribers = larger;
        subscriber_room = room;
    }
    subscribers[subscriber_count++] = new;
    return true;
}

/* Marks the connection as up, and returns who is told. */
static struct subscriber *connection_is_up(es_atom node, bool is_visible, size_t *count)
{
    for (size_t room = 16;; room *= 2) {
        struct subscriber *copy = es_alloc(room * sizeof *copy);
        uint32_t before = esi_uninterrupted_lock(&lock);
        *count = subscriber_count;
        if (*count <= room) {
            esi_route_up(node, es_self(), is_visible);
            if (*count > 0)
                memcpy(copy, subscribers, *count * sizeof *copy);
        }
        esi_uninterrupted_unlock(&lock, before);
        if (*count <= room)
            return copy;
        es_free(copy);
    }
}

void esi_node_events_up(es_atom node, bool is_visible)
{
    size_t count;
    struct subscriber *told = connection_is_up(node, is_visible, &count);
    for (size_t i = 0; i < count && is_visible; i++) {
        es_err error = told[i].wants_carrier ? es_send(told[i].pid, ES_TUPLE(es_am_nodeup, node, es_self()))
                                             : es_send(told[i].pid, ES_TUPLE(es_am_nodeup, node));
        if (error != ES_OK || esi_node_watch(told[i].pid, node, es_self(), true) != ES_OK)
            es_exit(es_am_system_limit); /* the connection ends: nobody has a wrong picture of it */
    }
    es_free(told);
}

static es_err subscribe(bool is_on, bool wants_carrier)
{
    enum { MOST = 1024 };
    es_pid self = es_self();
    if (es_pid_is_none(self))
        return es_fail(ES_ENOPROC, "monitor_nodes: the caller is not a process");
    es_atom *nodes = es_alloc(MOST * sizeof *nodes);
    es_pid *carriers = es_alloc(MOST * sizeof *carriers);
    uint32_t before = esi_uninterrupted_lock(&lock);
    size_t place = place_of(self), count = 0;
    bool changes = (place < subscriber_count) != is_on, has_memory = true;
    if (changes && is_on)
        has_memory = subscriber_add((struct subscriber){self, wants_carrier});
    else if (changes)
        subscribers[place] = subscribers[--subscriber_count];
    if (changes && has_memory)
        count = esi_route_list(true, nodes, carriers, MOST);
    esi_uninterrupted_unlock(&lock, before);
    es_err error = has_memory ? ES_OK : ES_ENOMEM;
    for (size_t i = 0; i < count && i < MOST && error == ES_OK; i++)
        error = esi_node_watch(self, nodes[i], carriers[i], is_on);
    es_free(nodes);
    es_free(carriers);
    return error;
}

es_err es_monitor_nodes(bool is_on)
{
    return subscribe(is_on, false);
}

es_err esi_node_events_with_carriers(void)
{
    return subscribe(true, true);
}

static void without_processes(void)
{
    esi_free(subscribers);
    subscribers = NULL;
    subscriber_count = subscriber_room = 0;
}

static struct esi_node_hooks hooks = {.without_processes = without_processes};

__attribute__((constructor(150))) static void node_events_register(void)
{
    esi_node_hooks_add(&hooks);
}
