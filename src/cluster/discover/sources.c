/* sources.c - reads node names from a file and from DNS. */
#include "cluster/discover/sources.h"

#include <arpa/inet.h>
#include <engset/cluster.h>
#include <engset/file.h>
#include <engset/memory.h>
#include <engset/resolve.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include "base/text_file.h"
#include "cluster/discover/srv.h"
#include "platform/clock.h"

enum { FIRST_ANSWERS = 64, DNS_MS = 5000, NAME_BYTES = 2 * ESI_HOST_BYTES };

/* Passes one line to `found`, without its comment and the blanks around it. */
static void take_line(const char *line, size_t length, esi_found_node *found, void *state)
{
    static const char blanks[] = " \t\r";
    char name[NAME_BYTES];
    const char *comment = memchr(line, '#', length);
    if (comment)
        length = (size_t)(comment - line);
    while (length > 0 && strchr(blanks, *line)) {
        line++;
        length--;
    }
    while (length > 0 && strchr(blanks, line[length - 1]))
        length--;
    if (length == 0)
        return;
    snprintf(name, sizeof name, "%.*s", (int)(length < sizeof name ? length : sizeof name), line);
    found(state, name, 0);
}

es_err esi_names_in_file(const char *path, esi_found_node *found, void *state)
{
    es_term content = es_none();
    es_bin text = {0};
    es_err error = es_file_read_all(path, &content);
    if (error != ES_OK || !es_get_bin(content, &text))
        return error;
    const struct esi_text_file file = esi_text_file_read(text.data, text.size);
    if (file.is_binary) {
        es_drop(content);
        return es_fail(ES_ESYNTAX, "%s " ESI_TEXT_FILE_IS_BINARY, path);
    }
    const char *at = file.text, *end = at + file.size;
    while (at < end) {
        const char *feed = memchr(at, '\n', (size_t)(end - at)), *stop = feed ? feed : end;
        take_line(at, (size_t)(stop - at), found, state);
        at = stop + 1;
    }
    es_drop(content);
    return ES_OK;
}

/* The state for turning the hosts in a DNS answer into node names. */
struct query {
    const char *what; /* name@host */
    int host_at;
    esi_found_node *found;
    void *state;
};

static void take_host(void *query, const char *host, uint16_t port)
{
    const struct query *q = query;
    char node[NAME_BYTES];
    (void)snprintf(node, sizeof node, "%.*s%s", q->host_at, q->what, host);
    q->found(q->state, node, port);
}

/* Returns how many of the addresses are of that family. */
static int64_t take_addresses(struct query *q, const es_address *addresses, int64_t count, int family)
{
    int64_t taken = 0;
    for (int64_t i = 0; i < count; i++) {
        char text[INET6_ADDRSTRLEN];
        const void *v4 = &((const struct sockaddr_in *)&addresses[i].storage)->sin_addr,
                   *v6 = &((const struct sockaddr_in6 *)&addresses[i].storage)->sin6_addr;
        if (addresses[i].storage.ss_family == family &&
            inet_ntop(family, family == AF_INET ? v4 : v6, text, sizeof text)) {
            take_host(q, text, 0);
            taken++;
        }
    }
    return taken;
}

/* A node with addresses of both families has only one of them in its name. This function assumes the family
 * in the name of the local node. */
static es_err ask_for_addresses(struct query *q)
{
    const int64_t deadline_ns = es_now_ns() + DNS_MS * ESI_NS_PER_MS;
    es_address *addresses = NULL;
    int64_t capacity = 0, count = FIRST_ANSWERS / 2;
    while (count > capacity) {
        capacity = 2 * count;
        es_free(addresses);
        addresses = es_alloc((size_t)capacity * sizeof *addresses);
        count = es_resolve(q->what + q->host_at, NULL, addresses, capacity, deadline_ns);
    }
    const bool is_v6 = strchr(es_atom_text(es_node_name()), ':');
    if (take_addresses(q, addresses, count, is_v6 ? AF_INET6 : AF_INET) == 0)
        take_addresses(q, addresses, count, is_v6 ? AF_INET : AF_INET6);
    es_free(addresses);
    return count < 0 ? (es_err)count : ES_OK;
}

es_err esi_names_in_dns(const char *what, esi_found_node *found, void *state)
{
    struct query q = {what, (int)(strchr(what, '@') + 1 - what), found, state};
    return what[q.host_at] == '_' ? esi_srv_hosts(what + q.host_at, take_host, &q) : ask_for_addresses(&q);
}
