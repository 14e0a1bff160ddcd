/* exchange/neighbours.c - the connection to the exchanges of other nodes. */
#include "neighbours.h"
#include "exchange.h"
#include "handover.h"
#include "site.h"
#include <engset/tls.h>

ES_ATOMS(neighbours, tell, telephone, ask, share, registrar, hello, reach, nodeup, node, nodes);

enum { NODES_MAX = 16, NAMES_MAX = 1000, FIRST_PAUSE_MS = 1000, LONGEST_PAUSE_MS = 60000 };
enum { LEFT_MAX_MS = REGISTRAR_EXPIRES_MAX_S * 1000 };

typedef struct {
    int64_t pause_ms; /* until they are reached for again */
    int count;        /* of the others */
    es_atom others[NODES_MAX];
} circle;

/* ---- for the registrar ---- */

void neighbours_tell(const char *user, const struct registrar_binding *t, int64_t left_ms)
{
    if (left_ms > LEFT_MAX_MS) /* its end was rounded up */
        left_ms = LEFT_MAX_MS;
    es_cast(neighbours,
            ES_TUPLE(tell, ES_TUPLE(telephone, user, t->address.ip, t->address.port, t->contact, left_ms)));
}

void neighbours_ask(void)
{
    es_cast(neighbours, ask);
}

static bool copy_text(es_bin from, char *to, size_t room)
{
    if (from.size >= room || memchr(from.data, '\0', from.size))
        return false;
    memcpy(to, from.data, from.size);
    to[from.size] = '\0';
    return true;
}

bool neighbours_read(es_term message, char user[static SIP_USER_MAX], struct registrar_binding *out,
                     int64_t now_ms)
{
    es_bin name, contact;
    unsigned port;
    int64_t left_ms;
    *out = (struct registrar_binding){0};
    if (!es_match(message, ES_TUPLE(telephone, &name, &out->address.ip, &port, &contact, &left_ms)) ||
        port > UINT16_MAX || left_ms < 0 || left_ms > LEFT_MAX_MS)
        return false;
    out->address.port = (uint16_t)port;
    out->until_ms = now_ms + left_ms;
    return copy_text(name, user, SIP_USER_MAX) && copy_text(contact, out->contact, sizeof out->contact);
}

/* ---- joining ---- */

static es_err join(const char *name)
{
    char certs[SITE_PATH_MAX];
    es_file_info file;
    if (!site_path("certs", certs) || es_file_stat(certs, &file) != ES_OK)
        return es_node_join(name, NULL);
    enum { ROOM = SITE_PATH_MAX + NAMES_MAX + 8 };
    char *authority = es_alloc(ROOM), *certificate = es_alloc(ROOM), *key = es_alloc(ROOM);
    snprintf(authority, ROOM, "%s/ca.pem", certs);
    snprintf(certificate, ROOM, "%s/%s.pem", certs, name);
    snprintf(key, ROOM, "%s/%s.key", certs, name);
    const es_err error = es_tls_node_join(
        name, NULL,
        &(es_tls_options){.ca_file = authority, .certificate_file = certificate, .key_file = key});
    es_free(authority);
    es_free(certificate);
    es_free(key);
    return error;
}

/* Reads the names of the other nodes; one that stands there twice, or is this one's, does no harm. */
static bool read_others(circle *self, char *names)
{
    for (char *name; (name = strsep(&names, ", "));) {
        if (!*name)
            continue;
        if (self->count == NODES_MAX)
            return false;
        if (es_atom_make(name, strlen(name), &self->others[self->count]) != ES_OK)
            return false;
        self->count++;
    }
    return true;
}

static es_answer neighbours_init(circle *self, es_term args)
{
    char name[NAMES_MAX], others[NAMES_MAX];
    (void)args;
    if (!site_read_text(node, name, sizeof name) || !site_read_text(nodes, others, sizeof others) ||
        !read_others(self, others)) {
        es_log(ES_LOG_ERROR, "the settings 'node' and 'nodes' must be strings that name at most %d nodes",
               NODES_MAX);
        return es_stop(ES_TUPLE(es_am_error, nodes));
    }
    if (!*name)
        return es_ok();
    /* A join reads files, also if the process before this one has joined. */
    es_err error = handover_node().w ? ES_OK : join(name);
    if (error != ES_OK && error != ES_EEXIST) {
        es_log(ES_LOG_ERROR, "the exchange cannot be the node %s: %s", name, es_last_detail());
        return es_stop(ES_TUPLE(es_am_error, node));
    }
    if (es_monitor_nodes(true) != ES_OK)
        return es_stop(es_am_system_limit);
    self->pause_ms = FIRST_PAUSE_MS;
    es_send(es_self(), reach);
    neighbours_ask();
    return es_ok();
}

/* ---- at work ---- */

/* Sends to the registrars of all connected nodes; those that are no exchanges have none. */
static void tell_all(es_term message)
{
    es_atom connected[NODES_MAX];
    const size_t count = es_nodes(connected, NODES_MAX);
    for (size_t i = 0; i < count && i < NODES_MAX; i++)
        es_send(ES_AT(registrar, connected[i]), message);
}

/* A message connects to its node. So the others get one, again and again, after growing pauses: one that
 * starts again connects by itself. */
static void reach_others(circle *self)
{
    for (int i = 0; i < self->count; i++)
        es_send(ES_AT(neighbours, self->others[i]), hello);
    es_send_after(self->pause_ms, es_self(), reach);
    self->pause_ms = self->pause_ms < LONGEST_PAUSE_MS / 2 ? 2 * self->pause_ms : LONGEST_PAUSE_MS;
}

static es_answer neighbours_cast(circle *self, es_term message)
{
    es_term told;
    (void)self;
    if (es_match(message, ES_TUPLE(tell, &told)))
        tell_all(told);
    else if (es_is(message, ask))
        tell_all(es_from_atom(share));
    else
        return es_unknown(message);
    return es_noreply();
}

static es_answer neighbours_info(circle *self, es_term message)
{
    es_atom other;
    if (es_match(message, ES_TUPLE(nodeup, &other)))
        es_send(ES_AT(registrar, other), share);
    else if (es_is(message, reach))
        reach_others(self);
    return es_noreply();
}

ES_SERVER(neighbours_server, circle, .init = neighbours_init, .cast = neighbours_cast,
          .info = neighbours_info);
