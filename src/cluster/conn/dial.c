/* dial.c - finds the address and the port of another node, and connects to it. */
#include "cluster/conn/dial.h"

#include <engset/call.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/port.h>
#include <engset/process.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include "cluster/conn/tick.h"
#include "cluster/epmd/client.h"
#include "cluster/node/address.h"
#include "cluster/node/identity.h"
#include "cluster/security/cleartext.h"
#include "platform/clock.h"
#include "platform/os.h"

ES_ATOMS(node_discovery, port_);

enum { ADDRESS_MIN_MS = 2000 };

void esi_socket_limit_back_off(int fd)
{
    enum { RTO_MAX_MS = 44 /* TCP_RTO_MAX_MS */, LINUX_MAX_MS = 120000 };
    const int64_t time_ms = esi_tick_back_off_max_ms();
    if (time_ms < LINUX_MAX_MS) /* Linux before 6.15 refuses the option: see signal/urgent.c */
        (void)esi_os_setsockopt(fd, IPPROTO_TCP, RTO_MAX_MS, &(int){(int)time_ms}, sizeof(int));
}

/* Returns a connection to the node `name` at one address of its host; < 0: an es_err. `known_port` 0: the
 * port mapper knows it. */
static int64_t reach_at(es_address address, const char *name, int known_port, int64_t deadline_ns)
{
    int64_t port = known_port ? known_port : esi_epmd_find(address, name, deadline_ns);
    if (port < 0)
        return port;
    esi_address_set_port(&address, (uint16_t)port);
    return es_connect(&address, deadline_ns);
}

/* Tries each address in turn. They share `time_ms`, so a silent one does not use all of it. The
 * error is that of the first address, unless a port mapper has replied that it does not know the node. */
static int64_t reach_any(const struct esi_addresses *addresses, const char *name, int known_port,
                         int64_t time_ms)
{
    const int64_t share_ms = time_ms / addresses->count;
    const int64_t each_ns = (share_ms > ADDRESS_MIN_MS ? share_ms : ADDRESS_MIN_MS) * ESI_NS_PER_MS;
    es_err error = ES_OK;
    char detail[256] = "";
    for (int i = 0; i < addresses->count; i++) {
        const int64_t fd = reach_at(addresses->all[i], name, known_port, es_now_ns() + each_ns);
        if (fd >= 0)
            return fd;
        if (i == 0 || fd == ES_ENOTFOUND) {
            error = (es_err)fd;
            (void)snprintf(detail, sizeof detail, "%s", es_last_detail());
        }
    }
    return es_fail(error, "%s", detail);
}

/* The port of an SRV record comes second, since many records name that of the port mapper. Without such a
 * port the result is `error`, that of the first try. */
static int64_t reach_by_record(const struct esi_addresses *addresses, const char *node, es_err error,
                               int64_t time_ms)
{
    enum { ASK_MS = 1000 };
    char detail[256];
    es_atom atom;
    int srv_port = 0;
    (void)snprintf(detail, sizeof detail, "%s", es_last_detail());
    if (es_atom_find(node, strlen(node), &atom) == ES_OK &&
        es_try_ask(node_discovery, ES_TUPLE(port_, atom), ASK_MS, &srv_port) == ES_OK && srv_port &&
        srv_port != esi_epmd_port() && srv_port != esi_self()->peer_port)
        return reach_any(addresses, "", srv_port, time_ms);
    return es_fail(error, "%s", detail);
}

static int64_t dial_socket(const char *node, int64_t time_ms)
{
    char name[ESI_NODE_NAME_MAX + 1];
    const char *host = strchr(node, '@') + 1;
    struct esi_addresses addresses;
    es_err error = esi_addresses_of_host(host, &addresses, es_deadline_in_ms(ESI_SETUP_MS));
    snprintf(name, sizeof name, "%.*s", (int)(host - 1 - node), node);
    if (error != ES_OK)
        return error;
    esi_cleartext_warn(node, &addresses);
    int64_t fd = reach_any(&addresses, name, esi_self()->peer_port, time_ms);
    if (fd < 0)
        fd = reach_by_record(&addresses, node, (es_err)fd, time_ms);
    if (fd >= 0)
        esi_socket_limit_back_off((int)fd);
    return fd;
}

/* Passes on an error of dial_socket(). */
static int64_t dial_encrypt(const char *node, int64_t fd)
{
    const esi_encrypt encryption = esi_self()->encrypt;
    if (fd < 0 || !encryption)
        return fd;
    return encryption->encrypt((int)fd, strchr(node, '@') + 1, es_deadline_in_ms(ESI_SETUP_MS), NULL);
}

int64_t esi_dial(const char *node, int64_t time_ms)
{
    return dial_encrypt(node, dial_socket(node, time_ms));
}

/* ---- in a process of its own ---- */

/* Exits with {shutdown, Fd} or {shutdown, Text}. It traps exits once it has a socket: the peer would report a TLS
 * handshake that is abandoned, and the caller must learn the number of a socket that it gets. */
static void dial_main(es_term argument)
{
    es_pid caller;
    es_atom node;
    if (!es_match(argument, ES_TUPLE(&caller, &node)))
        es_exit(es_am_badarg);
    int64_t fd = dial_socket(es_atom_text(node), ESI_SETUP_MS);
    if (fd >= 0)
        es_trap_exit(true);
    fd = dial_encrypt(es_atom_text(node), fd);
    if (fd < 0)
        es_exit(ES_TUPLE(es_am_shutdown, *es_last_detail() ? es_last_detail() : es_strerror((es_err)fd)));
    const es_err error = es_fd_give((int)fd, caller);
    if (error != ES_OK)
        es_exit(ES_TUPLE(es_am_shutdown, es_strerror(error)));
    es_exit(ES_TUPLE(es_am_shutdown, fd));
}

es_pid esi_dial_start(es_atom node)
{
    return es_spawn_link(dial_main, ES_TUPLE(es_self(), node));
}

int esi_dial_finish(es_term reason, char *error, size_t size)
{
    es_bin text;
    int fd;
    if (es_match(reason, ES_TUPLE(es_am_shutdown, &fd)))
        return fd;
    if (es_match(reason, ES_TUPLE(es_am_shutdown, &text)))
        snprintf(error, size, "%.*s", (int)text.size, (const char *)text.data);
    else
        es_print(error, size, reason);
    return -1;
}
