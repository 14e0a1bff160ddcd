/* discover.c - es_discover(): a process that keeps this node connected to the nodes that its sources list. */
#include "cluster/discover/discover.h"

#include <engset/build.h>
#include <engset/call.h>
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "behaviour/retry.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/handshake.h"
#include "cluster/discover/sources.h"
#include "cluster/node/identity.h"
#include "platform/clock.h"

ES_ATOMS(net_sup, discover, port, await_sync);

enum { INTERVAL_MS = 5000, PAUSE_MS = 1000, PAUSE_MAX_MS = 60000 };

/* Each connection attempt needs a descriptor until it ends, and a program often has only 1,024. */
enum { ATTEMPTS_MAX = 256, ATTEMPTS_CHECK_MS = 100 };

/* A node that a source has listed. */
struct known {
    es_atom name;
    bool is_listed;     /* by a source, at the last poll */
    bool is_monitored;  /* connected or connecting: `nodedown` comes when that ends */
    bool is_connecting; /* monitored, and the connection was not up at the last check */
    bool is_tried;      /* the first attempt has ended */
    uint16_t port;      /* of its SRV record, or 0 */
    int64_t attempt_ns, next_ns;
    int64_t pause_ms;
};

struct discovery {
    es_term nodes; /* a list of names */
    char *file, *dns;
    int64_t interval_ms, pause_max_ms;
    int64_t poll_ns;              /* the next poll of the file and the name server */
    es_err file_error, dns_error; /* the last results, which are logged */
    bool has_wrong_name;          /* an invalid name has been logged */
    struct known *known;
    int64_t count, capacity;
    int64_t next_attempt; /* the index at which connect_nodes() continues, so that each node gets its turn */
    int64_t check_ns;     /* the next check of the attempts */
};

/* ---- the sources ---- */

static void find_node(void *state, const char *name, uint16_t srv_port)
{
    struct discovery *d = state;
    es_atom atom;
    if (!esi_node_name_is_valid(name, strlen(name))) {
        if (!d->has_wrong_name)
            es_log(ES_LOG_WARNING, "discover: \"%s\" is not a name of the form name@host", name);
        d->has_wrong_name = true;
        return;
    }
    if (es_atom_make(name, strlen(name), &atom) != ES_OK || es_atom_equal(atom, es_node_name()))
        return;
    for (int64_t i = 0; i < d->count; i++)
        if (es_atom_equal(d->known[i].name, atom)) {
            d->known[i].is_listed = true;
            d->known[i].port = srv_port;
            return;
        }
    if (d->count == d->capacity) {
        d->capacity = 2 * d->capacity + 16;
        struct known *larger = es_alloc((size_t)d->capacity * sizeof *larger);
        if (d->count)
            memcpy(larger, d->known, (size_t)d->count * sizeof *larger);
        es_free(d->known);
        d->known = larger;
    }
    esi_assert(d->count < d->capacity);
    d->known[d->count++] =
        (struct known){.name = atom,
                       .is_listed = true,
                       .port = srv_port,
                       .pause_ms = PAUSE_MS < d->pause_max_ms ? PAUSE_MS : d->pause_max_ms};
}

/* Logs once that a source has failed, and once that it has recovered. */
static void note_source(const char *what, es_err error, es_err *logged)
{
    char detail[256];
    snprintf(detail, sizeof detail, "%s", es_last_detail());
    if (error != ES_OK && *logged == ES_OK)
        es_log(ES_LOG_WARNING, "discover: %s: %s; the known nodes are kept", what, detail);
    else if (error == ES_OK && *logged != ES_OK)
        es_log(ES_LOG_NOTICE, "discover: %s can be read again", what);
    *logged = error;
}

/* Removes the nodes that are neither listed nor monitored. Otherwise the list would grow as addresses
 * change. */
static void forget_unlisted(struct discovery *d)
{
    int64_t kept = 0;
    for (int64_t i = 0; i < d->count; i++)
        if (d->known[i].is_listed || d->known[i].is_monitored)
            d->known[kept++] = d->known[i];
    d->count = kept;
}

static void poll_sources(struct discovery *d)
{
    es_bin name;
    char text[ESI_NODE_NAME_MAX + 1];
    for (int64_t i = 0; i < d->count; i++)
        d->known[i].is_listed = false;
    for (es_term first, rest = d->nodes; es_get_cons(rest, &first, &rest) && es_get_bin(first, &name);) {
        snprintf(text, sizeof text, "%.*s", (int)name.size, (const char *)name.data);
        find_node(d, text, 0);
    }
    es_err file_error = d->file ? esi_names_in_file(d->file, find_node, d) : ES_OK;
    if (d->file)
        note_source(d->file, file_error, &d->file_error);
    es_err dns_error = d->dns ? esi_names_in_dns(d->dns, find_node, d) : ES_OK;
    if (d->dns)
        note_source(d->dns, dns_error, &d->dns_error);
    for (int64_t i = 0; (file_error != ES_OK || dns_error != ES_OK) && i < d->count; i++)
        d->known[i].is_listed = true; /* a source that cannot be read removes no node */
    forget_unlisted(d);
    d->poll_ns = es_now_ns() + d->interval_ms * ESI_NS_PER_MS;
}

/* ---- the connections ---- */

/* Returns the number of connection attempts in progress. */
static int64_t count_attempts(struct discovery *d, int64_t now_ns)
{
    const bool checks = now_ns >= d->check_ns;
    int64_t attempts = 0;
    for (int64_t i = 0; i < d->count; i++) {
        struct known *node = &d->known[i];
        esi_assert(!node->is_connecting || node->is_monitored);
        if (node->is_connecting && checks && esi_conn_table_is_up(node->name)) {
            node->is_connecting = false;
            node->is_tried = true;
        }
        attempts += node->is_connecting;
    }
    esi_assert(attempts <= ATTEMPTS_MAX);
    if (checks)
        d->check_ns = now_ns + ATTEMPTS_CHECK_MS * ESI_NS_PER_MS;
    return attempts;
}

/* Connects to the nodes that are due. Returns false at the limit of attempts: further nodes may be due. */
static bool connect_nodes(struct discovery *d)
{
    int64_t now = es_now_ns(), attempts = count_attempts(d, now);
    for (int64_t i = 0; i < d->count && attempts < ATTEMPTS_MAX; i++) {
        struct known *node = &d->known[d->next_attempt++ % d->count];
        if (node->is_monitored || !node->is_listed || node->next_ns > now)
            continue;
        node->is_connecting = node->is_monitored = es_monitor_node(node->name, true) == ES_OK;
        node->attempt_ns = now;
        attempts++;
    }
    return attempts < ATTEMPTS_MAX;
}

static bool are_all_tried(const struct discovery *d)
{
    for (int64_t i = 0; i < d->count; i++)
        if (d->known[i].is_listed && !d->known[i].is_tried)
            return false;
    return true;
}

static bool is_sync_request(es_term message)
{
    return es_match(message, ES_TUPLE(es_am_gen_call, ES_ANY, ES_TUPLE(await_sync, ES_ANY)));
}

static int port_of(const struct discovery *d, es_atom name)
{
    for (int64_t i = 0; i < d->count; i++)
        if (es_atom_equal(d->known[i].name, name))
            return d->known[i].port;
    return 0;
}

/* Schedules the next attempt. The backoff is reset if the connection was up for longer than the longest
 * pause. */
static void note_down(struct discovery *d, es_atom name)
{
    for (int64_t i = 0; i < d->count; i++) {
        struct known *node = &d->known[i];
        if (!es_atom_equal(node->name, name))
            continue;
        int64_t now = es_now_ns();
        if (now - node->attempt_ns > d->pause_max_ms * ESI_NS_PER_MS)
            node->pause_ms = PAUSE_MS < d->pause_max_ms ? PAUSE_MS : d->pause_max_ms;
        int64_t pause_ns = node->pause_ms * ESI_NS_PER_MS;
        node->next_ns = now + pause_ns - (int64_t)(es_random() % (uint64_t)(pause_ns / 4 + 1));
        node->pause_ms = 2 * node->pause_ms < d->pause_max_ms ? 2 * node->pause_ms : d->pause_max_ms;
        node->is_connecting = node->is_monitored = false;
        node->is_tried = true;
    }
}

/* Returns the time until the next poll or attempt. */
static int64_t next_ms(const struct discovery *d)
{
    int64_t next_ns = d->poll_ns, now = es_now_ns();
    for (int64_t i = 0; i < d->count; i++)
        if (d->known[i].is_listed && !d->known[i].is_monitored && d->known[i].next_ns < next_ns)
            next_ns = d->known[i].next_ns;
    return next_ns > now ? (next_ns - now + ESI_NS_PER_MS - 1) / ESI_NS_PER_MS : 0;
}

static char *discover_text(es_term term)
{
    es_bin text;
    if (!es_get_bin(term, &text) || text.size == 0)
        return NULL;
    char *copy = es_alloc((size_t)text.size + 1);
    snprintf(copy, (size_t)text.size + 1, "%.*s", (int)text.size, (const char *)text.data);
    return copy;
}

void esi_discovery_main(es_term argument)
{
    struct discovery d = {0};
    es_term file, dns;
    if (!es_match(argument, ES_TUPLE(&d.nodes, &file, &dns, &d.interval_ms, &d.pause_max_ms)))
        es_exit(es_am_badarg);
    d.file = discover_text(file);
    d.dns = discover_text(dns);
    for (;;) {
        es_atom node;
        es_term from, other;
        if (es_now_ns() >= d.poll_ns)
            poll_sources(&d);
        const bool has_started_all = connect_nodes(&d), is_settled = are_all_tried(&d);
        const int64_t wait_ms = has_started_all && is_settled ? next_ms(&d) : ATTEMPTS_CHECK_MS;
        es_receive {
            es_case(ES_TUPLE(es_am_nodedown, &node))
                note_down(&d, node);
            es_case_call(from, ES_TUPLE(port, &node))
                ESI_RETRY(es_reply_to(from, port_of(&d, node)));
            es_case_when(ES_TUPLE(es_am_gen_call, &from, ES_TUPLE(await_sync, ES_ANY)), is_settled)
                ESI_RETRY(es_reply_to(from, true));
            es_case_when(&other, !is_sync_request(other)) {
            }
            es_after(wait_ms) {
            }
        }
    }
}

/* ---- the public function ---- */

static es_err discover_check(const es_discovery *where)
{
    if (!where->nodes && !where->file && !where->dns)
        return es_fail(ES_EINVAL, "discover: no source is given: set .nodes, .file or .dns");
    for (const char *const *name = where->nodes; name && *name; name++)
        if (!esi_node_name_is_valid(*name, strlen(*name)))
            return es_fail(ES_EINVAL, "discover: \"%s\" does not have the form name@host", *name);
    if (where->dns && (!strchr(where->dns, '@') || !esi_node_name_is_valid(where->dns, strlen(where->dns))))
        return es_fail(ES_EINVAL, "discover: \"%s\" does not have the form name@host", where->dns);
    if (where->interval_ms < 0 || where->pause_most_ms < 0)
        return es_fail(ES_EINVAL, "discover: a time is negative");
    return ES_OK;
}

/* Limits a time to a hundred years, whose nanoseconds fit into 63 bits. */
static int64_t discover_time_ms(int64_t given_ms, int64_t default_ms)
{
    const int64_t limit_ms = INT64_C(100) * 365 * 24 * 3600 * 1000;
    if (given_ms == 0)
        return default_ms;
    return given_ms < limit_ms ? given_ms : limit_ms;
}

static es_err discover_ask(es_literal argument)
{
    int result = ES_OK;
    es_err error = esi_is_member ? es_try_ask(net_sup, ES_TUPLE(discover, esi_self()->token, argument),
                                              ES_INFINITY, &result)
                                 : ES_ECLOSED;
    if (error == ES_ECLOSED)
        return es_fail(ES_ECLOSED, "discover: this node has not joined a cluster: call es_node_join() first");
    if (error == ES_OK && result != ES_OK)
        return es_fail((es_err)result, "discover: its process cannot be started: %s",
                       es_strerror((es_err)result));
    return error;
}

es_err es_discover(const es_discovery *where)
{
    if (!where)
        return discover_ask(ES_T(es_am_none));
    es_err error = discover_check(where);
    if (error != ES_OK)
        return error;
    es_builder *list = es_builder_new();
    es_build_list(list);
    for (const char *const *name = where->nodes; name && *name; name++)
        es_build(list, *name);
    es_build_end(list);
    es_term nodes = es_builder_finish(list);
    error = discover_ask(ES_TUPLE(nodes, where->file ? where->file : "", where->dns ? where->dns : "",
                                  discover_time_ms(where->interval_ms, INTERVAL_MS),
                                  discover_time_ms(where->pause_most_ms, PAUSE_MAX_MS)));
    es_drop(nodes);
    return error;
}
