/* listeners.c - chooses the addresses at which this node listens, and opens a listener at each. */
#include "cluster/node/listeners.h"

#include <engset/libc.h>
#include <engset/logger.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "cluster/node/identity.h"

enum { PORT_TRIES = 20 };

static bool is_meant_for_network(void)
{
    return esi_self()->allows_cleartext || esi_self()->encrypt;
}

/* Removes the addresses that other hosts reach. ES_EINVAL: none is left. */
static es_err listeners_keep_loopback(const char *host, struct esi_addresses *wanted)
{
    const int before = wanted->count;
    wanted->count = 0;
    for (int i = 0; i < before; i++)
        if (esi_address_is_loopback(&wanted->all[i]))
            wanted->all[wanted->count++] = wanted->all[i];
    if (wanted->count == 0)
        return es_fail(ES_EINVAL,
                       "%s is reachable from other hosts, and the connections are not encrypted: "
                       "use es_tls_node_join(), a loopback address, or set .insecure_cleartext",
                       host);
    if (wanted->count < before)
        es_log(ES_LOG_WARNING,
               "join: the connections are not encrypted, so this node listens only at the loopback "
               "addresses of %s: for other hosts use es_tls_node_join(), or set .insecure_cleartext",
               host);
    return ES_OK;
}

static bool is_not_of_this_machine(int code)
{
    return code == EADDRNOTAVAIL || code == EAFNOSUPPORT;
}

/* Returns ES_OK if at least one listener is open. Otherwise none is, and `*code` is errno, or 0. A name may
 * have addresses that this machine lacks: ::1 stays in the hosts file when IPv6 is turned off. */
static es_err listeners_try(const struct esi_addresses *wanted, uint16_t port, struct esi_listeners *out,
                            int *code)
{
    esi_assert(wanted->count > 0);
    es_err error = ES_OK;
    *out = (struct esi_listeners){.port = port};
    esi_self()->addresses.count = 0;
    for (int i = 0; i < wanted->count; i++) {
        es_address address = wanted->all[i];
        esi_address_set_port(&address, out->port);
        const int64_t fd = es_listen(&address, NULL);
        if (fd >= 0)
            out->fds[out->count++] = (int)fd;
        error = fd < 0 ? (es_err)fd : es_local_address((int)fd, &address);
        *code = error == ES_EOS ? *es_errno() : 0;
        if (error == ES_OK) {
            out->port = esi_address_port(&address);
            esi_addresses_add(&esi_self()->addresses, &address);
        } else if (!is_not_of_this_machine(*code)) {
            while (out->count > 0)
                es_close(out->fds[--out->count]);
            break;
        }
    }
    return out->count > 0 ? ES_OK : error;
}

/* Debian gives the name of the machine the address 127.0.1.1, while other hosts know it by another one. */
static void listeners_warn_of_loopback(const char *host)
{
    es_address address;
    char text[80];
    if (esi_address_from_digits(host, &address) || strstr(host, "localhost"))
        return;
    es_address_print(&esi_self()->addresses.all[0], text, sizeof text);
    es_log(ES_LOG_WARNING,
           "join: other hosts cannot reach this node: it listens at %s, since %s has only loopback addresses "
           "here: correct /etc/hosts, or set .listen_address (engset run: --listen)",
           text, host);
}

es_err esi_listeners_open(const char *host, const char *listen_address, uint16_t port, int64_t deadline_ns,
                          struct esi_listeners *out)
{
    const char *where = *listen_address ? listen_address : host;
    struct esi_addresses wanted;
    int code = 0;
    es_err error = esi_addresses_of_host(where, &wanted, deadline_ns);
    if (error == ES_OK && !is_meant_for_network())
        error = listeners_keep_loopback(where, &wanted);
    if (error != ES_OK)
        return error;
    /* The port that is free at the first address may be in use at another one. */
    for (int tries = 0; tries == 0 || (code == EADDRINUSE && !port && tries < PORT_TRIES); tries++)
        error = listeners_try(&wanted, port, out, &code);
    if (error != ES_OK && is_not_of_this_machine(code)) {
        char detail[256];
        (void)snprintf(detail, sizeof detail, "%s", es_last_detail());
        return es_fail(error, "%s: set .listen_address (engset: --listen) to an address of this machine",
                       detail);
    }
    if (error != ES_OK)
        return error;
    esi_assert(out->count > 0);
    for (int i = 0; i < out->count; i++)
        esi_self()->is_wide |= !esi_address_is_loopback(&esi_self()->addresses.all[i]);
    if (is_meant_for_network() && !esi_self()->is_wide && !*listen_address)
        listeners_warn_of_loopback(host);
    return ES_OK;
}
