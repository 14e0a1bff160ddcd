/* server.c - Erlang's port mapper: each connection has a process, and a name is registered as long as its
 * connection lasts. */
#include "cluster/epmd/server.h"

#include <engset/libc.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include "base/aged.h"
#include "base/assert.h"
#include "base/list.h"
#include "base/uninterrupted.h"
#include "behaviour/retry.h"
#include "cluster/epmd/client.h"
#include "cluster/epmd/codec.h"
#include "cluster/epmd/server_addresses.h"
#include "cluster/node/address.h"
#include "cluster/node/identity.h"
#include "platform/clock.h"
#include "port/share.h"
#include "proc/process/own.h"

enum { REQUEST_MS = 60000 /* as epmd */, PAUSE_MIN_MS = 5, PAUSE_MAX_MS = 2000 };

/* A registered node. It belongs to its connection's process. */
struct entry {
    struct esi_list in_names;
    struct esi_epmd_node node;
};

/* Guards the names and the counter. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_list names = {&names, &names};
static uint32_t last_creation = ESI_AGED_START(UINT32_MAX);

/* The caller holds the lock. */
static struct entry *entry_of(const struct esi_epmd_node *node)
{
    for (struct esi_list *at = names.next; at != &names; at = at->next) {
        struct entry *entry = ESI_CONTAINER_OF(at, struct entry, in_names);
        if (entry->node.name_length == node->name_length &&
            memcmp(entry->node.name, node->name, node->name_length) == 0)
            return entry;
    }
    return NULL;
}

/* Returns a creation that differs from those of an earlier port mapper of this host, which may have ended a
 * moment ago. The clock alone restarts at boot, and the random numbers alone repeat in a simulation. */
static uint32_t first_creation(void)
{
    return 4 + (uint32_t)((es_random() + (uint64_t)es_now_ns() / ESI_NS_PER_MS) % (1U << 30));
}

/* Returns the creation of the node; 0: the name is taken. */
static uint32_t entry_insert(struct entry *entry)
{
    esi_assert(entry->node.name_length > 0);
    esi_assert(entry->node.name_length <= sizeof entry->node.name);
    const uint32_t first = first_creation();
    uint32_t before = esi_uninterrupted_lock(&lock), creation = 0;
    if (!entry_of(&entry->node)) {
        esi_list_push_back(&names, &entry->in_names);
        if (last_creation < 4 || last_creation == UINT32_MAX) /* 0 to 3 are reserved */
            last_creation = first;
        creation = ++last_creation;
    }
    esi_uninterrupted_unlock(&lock, before);
    return creation;
}

static void entry_free(void *entry)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    esi_list_remove(&((struct entry *)entry)->in_names);
    esi_uninterrupted_unlock(&lock, before);
    free(entry);
}

/* ---- requests ---- */

static int64_t request_deadline(void)
{
    return es_now_ns() + REQUEST_MS * ESI_NS_PER_MS;
}

static void wait_for_close(int fd)
{
    uint8_t rest[64];
    while (es_read(fd, rest, sizeof rest, ES_INFINITY) > 0) {
    }
}

/* Registers a node until the calling process ends. Returns its creation; 0: the name is taken, or there is no
 * memory. */
static uint32_t entry_add_for_caller(const struct esi_epmd_node *node)
{
    struct entry *entry = malloc(sizeof *entry);
    if (!entry)
        return 0;
    entry->node = *node;
    esi_list_init(&entry->in_names);
    /* The process owns the entry first: if it were killed in between, the name would stay taken. */
    if (esi_own_private(entry, entry_free) == ES_OK)
        return entry_insert(entry);
    free(entry);
    return 0;
}

/* Registers the node until its connection ends. An Erlang node neither serves the port mapper at its
 * addresses nor reports them, so a port mapper that other hosts reach finds them by probing the node's
 * port. */
static void register_node(int fd, const struct esi_epmd_node *node)
{
    uint8_t answer[ESI_EPMD_REGISTERED_MAX];
    struct esi_addresses addresses = {0};
    struct esi_epmd_listeners listeners;
    uint32_t creation = entry_add_for_caller(node);
    size_t length = esi_epmd_put_registered(node, creation, answer);
    if (creation && esi_self()->is_wide)
        esi_epmd_addresses_of((uint16_t)(node->about[0] << 8 | node->about[1]), &addresses);
    esi_epmd_listeners_start(&addresses, false, &listeners);
    if (es_write(fd, answer, length, request_deadline()) == (int64_t)length)
        wait_for_close(fd);
    esi_epmd_listeners_stop(&listeners);
}

static size_t describe(const struct esi_epmd_node *wanted, uint8_t *out)
{
    static const struct esi_epmd_node mark = {.about = {0, 1}}; /* at port 1 */
    if (wanted->name_length == strlen(ESI_EPMD_MARK) &&
        memcmp(wanted->name, ESI_EPMD_MARK, wanted->name_length) == 0)
        return esi_epmd_put_found(&mark, out);
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct entry *entry = entry_of(wanted);
    size_t size = esi_epmd_put_found(entry ? &entry->node : NULL, out);
    esi_uninterrupted_unlock(&lock, before);
    return size;
}

/* Writes the port of this port mapper, and a line for each node. */
static size_t list_names(uint8_t *out, size_t capacity)
{
    uint16_t port = esi_epmd_port();
    size_t size = 4;
    memcpy(out, (uint8_t[]){0, 0, (uint8_t)(port >> 8), (uint8_t)port}, 4);
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (struct esi_list *at = names.next; at != &names && capacity - size >= ESI_EPMD_LINE_MAX;
         at = at->next)
        size += esi_epmd_put_line(&ESI_CONTAINER_OF(at, struct entry, in_names)->node, out + size);
    esi_uninterrupted_unlock(&lock, before);
    esi_assert(size <= capacity);
    return size;
}

static void answer_request(int fd, const uint8_t *request, size_t size, bool is_local)
{
    uint8_t answer[16384];
    struct esi_epmd_node node;
    size_t length = 0;
    enum esi_epmd_request kind = esi_epmd_take_request(request, size, &node);
    if (kind == ESI_EPMD_REGISTER && is_local)
        register_node(fd, &node);
    else if (kind == ESI_EPMD_FIND)
        length = describe(&node, answer);
    else if (kind == ESI_EPMD_LIST)
        length = list_names(answer, sizeof answer);
    if (length) /* a node that has gone needs no answer */
        (void)es_write(fd, answer, length, request_deadline());
}

/* Forwards a query to the node that keeps the names, and relays its answer. `request` begins with its length.
 * Other requests are dropped, since that node would treat them as local. */
static void forward_request(int fd, const uint8_t *request, size_t size)
{
    esi_assert(size > 2);
    uint8_t answer[1024];
    struct esi_epmd_node node;
    const enum esi_epmd_request kind = esi_epmd_take_request(request + 2, size - 2, &node);
    if (kind != ESI_EPMD_FIND && kind != ESI_EPMD_LIST)
        return;
    const es_address local = esi_epmd_local();
    const int64_t deadline_ns = request_deadline(), mapper = es_connect(&local, deadline_ns);
    int64_t got = mapper < 0 ? mapper : es_write((int)mapper, request, size, deadline_ns);
    while (got > 0) {
        got = es_read((int)mapper, answer, sizeof answer, deadline_ns);
        if (got > 0)
            got = es_write(fd, answer, (size_t)got, deadline_ns);
    }
}

/* ---- connections ---- */

/* `argument` is {Fd, IsLocal, IsProxy}. */
static void connection_main(es_term argument)
{
    int fd = 0;
    bool is_local = false, is_proxy = false;
    uint8_t request[2 + ESI_EPMD_REQUEST_MAX];
    const int64_t deadline_ns = request_deadline();
    if (!es_match(argument, ES_TUPLE(&fd, &is_local, &is_proxy)) ||
        es_read_exactly(fd, request, 2, deadline_ns) != 2)
        return;
    const size_t size = (size_t)request[0] << 8 | request[1];
    if (size == 0 || size > ESI_EPMD_REQUEST_MAX ||
        es_read_exactly(fd, request + 2, size, deadline_ns) != (int64_t)size)
        return;
    if (is_proxy)
        forward_request(fd, request, 2 + size);
    else
        answer_request(fd, request + 2, size, is_local);
}

/* The processes of the connections are linked, so that other nodes notice when this node leaves the
 * cluster. */
static void mapper_accept(int listener, bool is_proxy)
{
    es_address peer, local;
    for (int64_t accepted; (accepted = esi_accept(listener, &peer)) >= 0;) {
        bool is_local = esi_address_is_loopback(&peer) || (es_local_address((int)accepted, &local) == ES_OK &&
                                                           esi_address_is_same_host(&peer, &local));
        es_pid pid = esi_spawn_owner(ES_WITH(.link = true), (int)accepted, connection_main,
                                     ES_TUPLE(accepted, is_local, is_proxy));
        if (es_pid_is_none(pid))
            es_close((int)accepted);
    }
}

void esi_epmd_server_main(es_term listener)
{
    int64_t fd = 0;
    es_get_int64(listener, &fd);
    mapper_accept((int)fd, false);
}

/* ---- more addresses ---- */

/* Returns a listener at the address. While another program listens there, an idle connection to that program
 * detects its end. If that fails, the retries back off. */
static int listener_await(const es_address *address)
{
    for (int64_t pause_ms = PAUSE_MIN_MS;;) {
        const int64_t fd = es_listen(address, NULL);
        if (fd >= 0)
            return (int)fd;
        const int64_t from_ns = es_now_ns();
        const bool is_in_use = fd == ES_EOS && *es_errno() == EADDRINUSE;
        const int64_t idle = is_in_use ? es_connect(address, request_deadline()) : -1;
        if (idle >= 0) {
            wait_for_close((int)idle);
            es_close((int)idle);
        }
        if (es_now_ns() - from_ns > pause_ms * ESI_NS_PER_MS)
            pause_ms = PAUSE_MIN_MS;
        es_sleep(pause_ms);
        pause_ms = pause_ms < PAUSE_MAX_MS / 2 ? 2 * pause_ms : PAUSE_MAX_MS;
    }
}

/* `argument` is {Address, Fd, IsProxy}. Fd < 0: there is no listener yet. */
static void listener_main(es_term argument)
{
    es_address address;
    es_bin bytes;
    int fd = -1;
    bool is_proxy = false;
    if (!es_match(argument, ES_TUPLE(&bytes, &fd, &is_proxy)))
        return;
    memcpy(&address, bytes.data, sizeof address);
    mapper_accept(fd >= 0 ? fd : listener_await(&address), is_proxy);
}

void esi_epmd_listeners_start(const struct esi_addresses *addresses, bool is_proxy,
                              struct esi_epmd_listeners *out)
{
    esi_assert(addresses->count <= ESI_ADDRESSES_MAX);
    out->count = 0;
    for (int i = 0; i < addresses->count; i++) {
        const es_address *address = &addresses->all[i];
        const int64_t fd = es_listen(address, NULL);
        if (fd == ES_EOS && (*es_errno() == EADDRNOTAVAIL || *es_errno() == EAFNOSUPPORT))
            continue;
        const es_pid pid = esi_spawn_owner(ES_WITH(.link = true), (int)fd, listener_main,
                                           ES_TUPLE(es_bytes(address, sizeof *address), fd, is_proxy));
        if (es_pid_is_none(pid))
            es_exit(es_am_system_limit);
        out->pids[out->count++] = pid;
    }
}

void esi_epmd_listeners_stop(struct esi_epmd_listeners *listeners)
{
    while (listeners->count > 0) {
        const es_pid pid = listeners->pids[--listeners->count];
        const es_ref ref = es_monitor(pid);
        es_unlink(pid);
        ESI_RETRY(es_send_exit(pid, es_am_kill));
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
            }
    }
}
