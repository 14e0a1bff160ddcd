/* mapper.c - Erlang's port mapper: each connection has a process, and a name is registered as long as its
 * connection lasts. */
#include "dist/mapper.h"

#include <engset/match.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include "base/list.h"
#include "base/uninterrupted.h"
#include "dist/address.h"
#include "dist/epmd.h"
#include "dist/epmd_bytes.h"

enum { REQUEST_MS = 60000 /* as epmd */, NS_PER_MS = 1000000 };

/* A registered node. It belongs to its connection's process. */
struct entry {
    struct esi_list in_names;
    struct esi_epmd_node node;
};

/* Guards the names and the counter. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_list names = {&names, &names};
static uint32_t last_creation;

/* Under the lock. */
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

/* Differs from those of an earlier mapper of this host, which may have ended a moment ago. The clock alone
 * begins again with the machine, and the random numbers alone repeat in a simulated one. */
static uint32_t first_creation(void)
{
    return 4 + (uint32_t)((es_random() + (uint64_t)es_now_ns() / NS_PER_MS) % (1U << 30));
}

/* Returns the creation of the node; 0: the name is taken. */
static uint32_t enter(struct entry *entry)
{
    const uint32_t first = first_creation();
    uint32_t before = esi_uninterrupted_lock(&lock), creation = 0;
    if (!entry_of(&entry->node)) {
        esi_list_push_back(&names, &entry->in_names);
        if (last_creation < 4) /* 0 to 3 have a meaning of their own */
            last_creation = first;
        creation = ++last_creation;
    }
    esi_uninterrupted_unlock(&lock, before);
    return creation;
}

static void leave_and_free(void *entry)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    esi_list_remove(&((struct entry *)entry)->in_names);
    esi_uninterrupted_unlock(&lock, before);
    free(entry);
}

/* ---- requests ---- */

/* Enters a node for the calling process, until that ends. Returns its creation; 0: the name is taken, or
 * there is no memory. */
static uint32_t enter_for_caller(const struct esi_epmd_node *node)
{
    struct entry *entry = malloc(sizeof *entry);
    if (!entry)
        return 0;
    entry->node = *node;
    uint32_t creation = enter(entry);
    if (!creation)
        free(entry);
    else if (es_own(entry, leave_and_free) != ES_OK) {
        leave_and_free(entry);
        creation = 0;
    }
    return creation;
}

/* Registers the node until its connection ends. */
static void register_node(int fd, const struct esi_epmd_node *node)
{
    uint8_t answer[ESI_EPMD_REGISTERED_MOST], rest[64];
    uint32_t creation = enter_for_caller(node);
    size_t length = esi_epmd_put_registered(node, creation, answer);
    if (es_write(fd, answer, length, es_now_ns() + REQUEST_MS * (int64_t)NS_PER_MS) == (int64_t)length)
        while (es_read(fd, rest, sizeof rest, ES_INFINITY) > 0) {
        }
}

static size_t describe(const struct esi_epmd_node *wanted, uint8_t *out)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct entry *entry = entry_of(wanted);
    size_t size = esi_epmd_put_found(entry ? &entry->node : NULL, out);
    esi_uninterrupted_unlock(&lock, before);
    return size;
}

/* This mapper's port, and a line for each node. */
static size_t list_names(uint8_t *out, size_t room)
{
    uint16_t port = esi_epmd_port();
    size_t size = 4;
    memcpy(out, (uint8_t[]){0, 0, (uint8_t)(port >> 8), (uint8_t)port}, 4);
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (struct esi_list *at = names.next; at != &names && room - size >= ESI_EPMD_LINE_MOST; at = at->next)
        size += esi_epmd_put_line(&ESI_CONTAINER_OF(at, struct entry, in_names)->node, out + size);
    esi_uninterrupted_unlock(&lock, before);
    return size;
}

static void answer_request(int fd, const uint8_t *request, size_t size, bool is_local)
{
    uint8_t answer[16384];
    struct esi_epmd_node node;
    size_t length = 0;
    enum esi_epmd_wish wish = esi_epmd_take_request(request, size, &node);
    if (wish == ESI_EPMD_REGISTER && is_local)
        register_node(fd, &node);
    else if (wish == ESI_EPMD_FIND)
        length = describe(&node, answer);
    else if (wish == ESI_EPMD_LIST)
        length = list_names(answer, sizeof answer);
    if (length) /* a node that has gone needs no answer */
        (void)es_write(fd, answer, length, es_now_ns() + REQUEST_MS * (int64_t)NS_PER_MS);
}

/* ---- connections ---- */

/* `about` is {Fd, IsLocal}. */
static void connection_main(es_term about)
{
    int fd = 0;
    bool is_local = false;
    uint8_t head[2], request[ESI_EPMD_REQUEST_MOST];
    int64_t deadline_ns = es_now_ns() + REQUEST_MS * (int64_t)NS_PER_MS;
    if (!es_match(about, ES_TUPLE(&fd, &is_local)) || es_read_exactly(fd, head, 2, deadline_ns) != 2)
        return;
    size_t size = (size_t)head[0] << 8 | head[1];
    if (size > 0 && size <= sizeof request &&
        es_read_exactly(fd, request, size, deadline_ns) == (int64_t)size)
        answer_request(fd, request, size, is_local);
}

void esi_mapper_main(es_term listener)
{
    int64_t fd = 0;
    es_address peer, local;
    es_get_int64(listener, &fd);
    for (int64_t accepted; (accepted = esi_accept((int)fd, &peer)) >= 0;) {
        bool is_local = esi_address_is_loopback(&peer) || (es_local_address((int)accepted, &local) == ES_OK &&
                                                           esi_address_is_same_host(&peer, &local));
        es_pid pid = es_spawn(connection_main, ES_TUPLE(accepted, is_local));
        if (es_pid_is_none(pid) || es_fd_give((int)accepted, pid) != ES_OK)
            es_close((int)accepted);
    }
}
