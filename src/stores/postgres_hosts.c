/* postgres_hosts.c - tries the hosts of a URI, and the addresses of each host, one after the other.
 *
 * libpq would do that itself. But its asynchronous calls ignore connect_timeout, so they never get past an
 * address that accepts the connection and is then silent. It also takes a server's role from the login, for
 * which a pooler supplies remembered values.
 *
 * A *pass* tries each host once. While a query waits, the first pass is *hurried*: each host but the last
 * gets only its share of that query's time. A further pass gives them their full time.
 *
 * A pooler accepts a login itself, and queues the query for the server's role while it is paused or has no
 * free server. Such a connection stays open for the next pass, since a new one would begin at the end of the
 * queue. */
#include "stores/postgres_hosts.h"

#include <assert.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <engset/resolve.h>
#include <engset/stream.h>
#include "stores/postgres_uri.h"

enum { ADDRESSES_MAX = 32, ADDRESS_BYTES = 64, ERRORS_BYTES = 224, QUEUED_MAX = 8 };

#define NEVER_NS (INT64_MAX / 2)

/* Identifies an address from one pass to the next. */
struct endpoint {
    int host;
    char address[ADDRESS_BYTES]; /* empty unless the host is a name that we have resolved */
};

/* A connection whose check has timed out. The process owns it. */
struct queued {
    struct endpoint endpoint;
    struct esi_pq_session session;
};

struct search {
    const struct esi_pq_login *login;
    struct esi_pq_session *session;
    struct esi_pq_uri *uri;
    int64_t timeout_ms, deadline_ns;
    struct queued *queued[QUEUED_MAX]; /* NULL: a free slot */
    bool is_hurried;
    bool must_repeat; /* a host that has failed may succeed in a further pass */

    /* Of the current pass. */
    enum esi_pq_target target;
    struct endpoint endpoint;
    int address_count; /* so far; a host that is not resolved yet counts as one */
    bool has_rejected_server;
    char errors[ERRORS_BYTES];
};

/* ---- queued connections ---- */

static void queued_destroy(void *resource)
{
    struct queued *queued = resource;
    esi_pq_fini(&queued->session);
    free(queued);
}

static void queued_free(struct queued **slot)
{
    es_disown(*slot);
    queued_destroy(*slot);
    *slot = NULL;
}

/* Moves the search's session to a free slot. Without a slot or memory, the next pass connects again. */
static void search_keep_queued(struct search *s)
{
    int slot = 0;
    while (slot < QUEUED_MAX && s->queued[slot])
        slot++;
    struct queued *queued = slot < QUEUED_MAX ? calloc(1, sizeof *queued) : NULL;
    if (!queued || es_own(queued, queued_destroy) != ES_OK) {
        free(queued);
        return;
    }
    *queued = (struct queued){s->endpoint, *s->session};
    *s->session = (struct esi_pq_session){0};
    s->queued[slot] = queued;
}

/* Moves the queued connection of the current endpoint to the search's session. False: there is none. */
static bool search_take_queued(struct search *s)
{
    assert(!s->session->connection);
    for (int slot = 0; slot < QUEUED_MAX; slot++) {
        struct queued *queued = s->queued[slot];
        if (!queued || queued->endpoint.host != s->endpoint.host)
            continue;
        if (strcmp(queued->endpoint.address, s->endpoint.address) != 0)
            continue;
        *s->session = queued->session;
        queued->session = (struct esi_pq_session){0};
        queued_free(&s->queued[slot]);
        return true;
    }
    return false;
}

/* ---- an address ---- */

/* Appends the last error. The addresses share the space, so the words around each cause are left out, and
 * libpq's advice if there are several. */
static void search_note_error(struct search *s, es_err error)
{
    const char *const *values = s->uri->values;
    const char *cause = es_last_detail(), *failed = strstr(cause, " failed: ");
    if (error == ES_ETIMEOUT)
        cause = "no answer in time";
    else if (failed)
        cause = failed + strlen(" failed: ");
    else if (strncmp(cause, ESI_PQ_PREFIX, strlen(ESI_PQ_PREFIX)) == 0)
        cause += strlen(ESI_PQ_PREFIX);
    const size_t length = strlen(s->errors);
    const size_t share = MIN(ERRORS_BYTES - length, (size_t)(2 * ERRORS_BYTES / (s->address_count + 1)));
    const char *hint = s->address_count > 1 ? strstr(cause, ESI_PQ_HINT) : NULL;
    const int cause_bytes = hint ? (int)(hint - cause) : ERRORS_BYTES;
    snprintf(s->errors + length, share, "%s%s:%s: %.*s", length ? "; " : "",
             values[ESI_PQ_HOST] ?: values[ESI_PQ_HOSTADDR] ?: "", values[ESI_PQ_PORT], cause_bytes, cause);
}

/* If there is no other address, the check may take all of the query's time. */
static es_err search_check_server(struct search *s, bool is_queued, int64_t end_ns)
{
    const int64_t needed_ns = s->login->needed_ns;
    const int64_t deadline_ns = s->address_count > 1 ? end_ns : MAX(end_ns, needed_ns);
    s->session->target = s->target;
    const es_err error = is_queued ? esi_pq_continue_check(s->session, deadline_ns)
                                   : esi_pq_check_server(s->session, deadline_ns);
    if (error == ES_ETIMEOUT && es_now_ns() < needed_ns) {
        s->must_repeat = true;
        search_keep_queued(s);
    }
    if (error == ES_EAUTH)
        s->has_rejected_server = true;
    return error == ES_OK || error == ES_ETIMEOUT ? error : es_fail(ES_ECLOSED, "%s", es_last_detail());
}

/* `*is_final` is set if the server has rejected the password. Other addresses do not get it then, as in
 * libpq. */
static es_err search_try_address(struct search *s, int64_t host_end_ns, bool *is_final)
{
    const int64_t own_end_ns = es_deadline_in_ms(s->timeout_ms), end_ns = MIN(own_end_ns, host_end_ns);
    const bool is_queued = search_take_queued(s);
    es_err error = is_queued ? ES_OK : esi_pq_open(s->session, s->uri->keywords, s->uri->values, end_ns);
    *is_final = error == ES_ECLOSED && PQconnectionUsedPassword(s->session->connection);
    if (error == ES_OK)
        error = search_check_server(s, is_queued, end_ns);
    if (error == ES_OK)
        return ES_OK;
    search_note_error(s, error);
    esi_pq_fini(s->session);
    return error;
}

/* ---- a host ---- */

static bool uri_host_is_name(const struct esi_pq_uri *uri)
{
    const char *host = uri->values[ESI_PQ_HOST];
    const bool is_socket = !host || host[0] == '/' || host[0] == '@';
    return !is_socket && !uri->values[ESI_PQ_HOSTADDR];
}

/* Returns the index at which a loop over `count` hosts or addresses begins. */
static int search_choose_first(const struct search *s, int count)
{
    return s->uri->is_balanced ? (int)(es_random() % (uint64_t)count) : 0;
}

/* libpq still gets the name, for the certificate and the password file. If the name has no address, libpq
 * reports that. */
static es_err search_try_host(struct search *s, int64_t end_ns)
{
    es_address addresses[ADDRESSES_MAX];
    char *text = s->endpoint.address;
    const char **values = s->uri->values;
    bool is_final = false;
    const int64_t found = uri_host_is_name(s->uri)
                              ? es_resolve(values[ESI_PQ_HOST], NULL, addresses, ADDRESSES_MAX, end_ns)
                              : 0;
    if (found == ES_ETIMEOUT) {
        search_note_error(s, es_fail(ES_ECLOSED, "the name server does not respond"));
        return ES_ECLOSED;
    }
    if (found <= 0)
        return search_try_address(s, end_ns, &is_final);
    const int count = (int)MIN(found, ADDRESSES_MAX), first = search_choose_first(s, count);
    s->address_count += count - 1;
    es_err error = ES_ECLOSED;
    for (int i = 0; i < count && error != ES_OK && !is_final; i++) {
        const es_address *address = &addresses[(first + i) % count];
        const int failure = getnameinfo((const struct sockaddr *)&address->storage, address->length, text,
                                        ADDRESS_BYTES, NULL, 0, NI_NUMERICHOST);
        values[ESI_PQ_HOSTADDR] = failure ? NULL : text;
        error = search_try_address(s, end_ns, &is_final);
        values[ESI_PQ_HOSTADDR] = NULL;
        if (es_now_ns() >= end_ns)
            break;
    }
    return error;
}

/* ---- all hosts ---- */

/* Returns the end of the first of `count` equal shares of the time until `end_ns`. */
static int64_t time_share(int64_t end_ns, int count)
{
    const int64_t now_ns = es_now_ns();
    return now_ns + (end_ns - now_ns) / count;
}

static es_err search_pass(struct search *s, enum esi_pq_target target)
{
    const int count = s->uri->host_count, first = search_choose_first(s, count);
    es_err error = ES_ECLOSED;
    s->target = target;
    s->address_count = count;
    s->has_rejected_server = false;
    s->errors[0] = '\0';
    for (int i = 0; i < count && error != ES_OK; i++) {
        const bool is_hurried = s->is_hurried && i < count - 1;
        const int64_t end_ns = time_share(is_hurried ? s->login->needed_ns : s->deadline_ns, count - i);
        s->endpoint = (struct endpoint){.host = (first + i) % count};
        esi_pq_uri_select_host(s->uri, s->endpoint.host);
        error = search_try_host(s, end_ns);
        if (error != ES_OK && is_hurried && es_now_ns() >= end_ns)
            s->must_repeat = true;
    }
    return error;
}

/* As in libpq, prefer-standby accepts any server in a second pass. */
static es_err search_find_target(struct search *s)
{
    if (s->uri->target != ESI_PQ_PREFER_STANDBY)
        return search_pass(s, s->uri->target);
    const es_err error = search_pass(s, ESI_PQ_STANDBY);
    return error != ES_OK && s->has_rejected_server ? search_pass(s, ESI_PQ_ANY) : error;
}

static es_err search_run(struct search *s)
{
    es_err error;
    do {
        s->must_repeat = false;
        error = search_find_target(s);
        s->is_hurried = false;
    } while (error != ES_OK && s->must_repeat && es_now_ns() < s->deadline_ns);
    if (error == ES_OK)
        return ES_OK;
    if (s->has_rejected_server && s->target == ESI_PQ_DEFAULT && s->login->can_use_replica)
        return es_fail(ES_ECLOSED,
                       ESI_PQ_PREFIX
                       "%.170s. To read from a replica, add target_session_attrs=any to the URI",
                       s->errors);
    if (s->address_count == 1 && (error != ES_ECLOSED || !uri_host_is_name(s->uri)))
        return error; /* its detail names the host, or the path of the socket */
    return es_fail(ES_ECLOSED, ESI_PQ_PREFIX "%s", s->errors);
}

es_err esi_pq_connect(struct esi_pq_session *session, const struct esi_pq_login *login)
{
    struct search s = {.login = login, .session = session};
    es_err error = esi_pq_uri_new(login->uri, &s.uri);
    if (error != ES_OK)
        return error;
    if (s.uri->target == ESI_PQ_PREFER_STANDBY && !login->can_use_replica)
        s.uri->target = ESI_PQ_DEFAULT; /* a store writes */
    s.timeout_ms = s.uri->timeout_ms ?: login->timeout_ms;
    s.deadline_ns = login->deadline_ns == ES_INFINITY ? NEVER_NS : login->deadline_ns;
    s.is_hurried = login->needed_ns && login->needed_ns < s.deadline_ns;
    error = search_run(&s);
    for (int slot = 0; slot < QUEUED_MAX; slot++) {
        if (s.queued[slot])
            queued_free(&s.queued[slot]);
    }
    esi_pq_uri_free(s.uri);
    return error;
}
