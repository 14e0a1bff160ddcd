/* registration.c - keeps this node registered at the port mapper of its host. */
#include "cluster/epmd/registration.h"

#include <engset/libc.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include <errno.h>
#include <string.h>
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "cluster/epmd/client.h"
#include "cluster/epmd/start_daemon.h"
#include "cluster/epmd/server.h"
#include "cluster/epmd/server_addresses.h"
#include "cluster/node/address.h"
#include "cluster/node/identity.h"
#include "platform/clock.h"
#include "platform/loopback.h"
#include "platform/os.h"
#include "port/share.h"
#include "proc/process/own.h"

ES_ATOMS(registered, not_registered);

enum {
    REGISTER_MS = 5000,
    PAUSE_MS = 2000,
    TRIES = 100 /* 2 s: a node that ends may still have the name */,
    TRY_AGAIN_MS = 20,
    LOOPBACK_POLL_MS = 500
};

static int64_t register_deadline(void)
{
    return es_now_ns() + REGISTER_MS * ESI_NS_PER_MS;
}

/* The port mapper in this node; count 0: it runs elsewhere. */
static struct esi_epmd_listeners mapper, mapper_loopback;
/* The listeners at this node's addresses, while it is registered at a port mapper that runs in a node. */
static struct esi_epmd_listeners node_listeners;

/* The connection to the port mapper; -1: none. It stays open while `registration_lock` is held. */
static int registration = -1;
static pthread_mutex_t registration_lock = PTHREAD_MUTEX_INITIALIZER;
static _Atomic(bool) is_ending;
static _Atomic(bool) awaits_mapper; /* esi_registration_allow_mapper() */
static _Atomic(bool) may_await_loopback;

/* Starts a port mapper in this node. False: another one has taken the port. */
static bool start_mapper(void)
{
    const es_address first = esi_epmd_first_address();
    struct esi_addresses loopback = {0};
    int64_t fd = es_listen(&first, NULL);
    if (fd < 0)
        return false;
    const es_pid pid = esi_spawn_owner(ES_WITH(.link = true), (int)fd, esi_epmd_server_main, ES_T(fd));
    if (es_pid_is_none(pid)) {
        es_close((int)fd);
        return false;
    }
    mapper = (struct esi_epmd_listeners){.count = 1, .pids = {pid}};
    esi_epmd_loopback_addresses(&loopback);
    esi_epmd_listeners_start(&loopback, false, &mapper_loopback);
    es_log(ES_LOG_INFO, "no port mapper runs at port %d: this node is the port mapper of its host",
           esi_epmd_port());
    return true;
}

/* Stops the port mapper in this node, and waits until its port is free. */
static void stop_mapper(void)
{
    esi_epmd_listeners_stop(&mapper_loopback);
    esi_epmd_listeners_stop(&mapper);
}

/* Returns true if the port mapper runs in an Engset node. Repeats a query that fails. */
static bool is_mapper_in_node(void)
{
    int64_t port = 0;
    for (int tries = 0; tries < TRIES && !is_ending; tries++) {
        port = esi_epmd_find(esi_epmd_local(), ESI_EPMD_MARK, register_deadline());
        if (port > 0 || port == ES_ENOTFOUND || port == ES_ETIMEOUT)
            break;
        es_sleep(TRY_AGAIN_MS);
    }
    return port > 0;
}

/* Serves the port mapper at this node's addresses. epmd gets no proxy: it listens where its administrator
 * wants it to. */
static void serve_node_addresses(void)
{
    struct esi_addresses addresses;
    const es_address first = esi_epmd_first_address();
    if (esi_self()->never_mapper || (mapper.count > 0 && esi_address_is_any(&first)))
        return;
    esi_epmd_node_addresses(&addresses);
    if (addresses.count > 0 && (mapper.count > 0 || is_mapper_in_node()))
        esi_epmd_listeners_start(&addresses, mapper.count == 0, &node_listeners);
}

/* Returns the connection that keeps the node registered; < 0: an es_err. ES_ENOTFOUND: no port mapper runs,
 * and this node may not be one. */
static int64_t register_here(const char *name, uint16_t port, uint32_t *creation)
{
    bool may_start_epmd = esi_self()->is_wide;
    for (int tries = 0;; tries++) {
        int64_t fd = esi_epmd_register(name, port, esi_self()->is_hidden, creation, register_deadline());
        int code = fd == ES_EOS ? *es_errno() : 0;
        bool is_gone = fd == ES_ECLOSED || code == ECONNREFUSED || code == ECONNRESET;
        if (fd >= 0)
            serve_node_addresses();
        if (is_gone && (esi_self()->never_mapper || awaits_mapper))
            return ES_ENOTFOUND;
        if ((!is_gone && fd != ES_ETAKEN) || tries == TRIES || is_ending)
            return fd;
        const bool is_started = is_gone && ((may_start_epmd && esi_epmd_start()) || start_mapper());
        may_start_epmd &= !is_gone;
        /* If nothing was started, another node of this host is starting a port mapper, or the previous port
         * mapper is ending, or the node that had the name is ending. */
        if (!is_started)
            es_sleep(TRY_AGAIN_MS);
    }
}

static void registration_publish(int fd)
{
    const uint32_t before = esi_uninterrupted_lock(&registration_lock);
    registration = fd;
    esi_uninterrupted_unlock(&registration_lock, before);
}

/* Also a destructor, which runs before `fd` is closed. The next membership may have registered already. */
static void registration_withdraw(void *fd)
{
    const uint32_t before = esi_uninterrupted_lock(&registration_lock);
    if (registration == *(int *)fd)
        registration = -1;
    esi_uninterrupted_unlock(&registration_lock, before);
}

/* Waits until the port mapper has ended, or has been started again. */
static void wait_for_loss(int fd)
{
    uint8_t rest[64];
    esi_assert(fd >= 0);
    int *published = es_alloc(sizeof *published);
    *published = fd;
    if (esi_own_private(published, registration_withdraw) != ES_OK)
        es_exit(es_am_system_limit);
    registration_publish(fd);
    if (is_ending) /* esi_registration_end() has not seen the connection */
        es_shutdown(fd, SHUT_WR);
    while (es_read(fd, rest, sizeof rest, ES_INFINITY) > 0) {
    }
    registration_withdraw(published);
    es_disown(published);
    es_free(published);
    es_close(fd);
    esi_epmd_listeners_stop(&node_listeners); /* they would keep epmd from listening */
}

void esi_registration_allow_mapper(bool is_allowed)
{
    awaits_mapper = !is_allowed;
}

void esi_registration_allow_delay(bool is_allowed)
{
    may_await_loopback = is_allowed;
}

void esi_registration_await(const char *node)
{
    char name[ESI_NODE_NAME_MAX + 1];
    const int64_t deadline_ns = register_deadline();
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(node, "@"), node);
    while (!esi_self()->peer_port && es_now_ns() < deadline_ns &&
           esi_epmd_find(esi_epmd_local(), name, deadline_ns) == ES_ENOTFOUND)
        es_sleep(TRY_AGAIN_MS / 4);
}

void esi_registration_end(void)
{
    is_ending = true;
    const uint32_t before = esi_uninterrupted_lock(&registration_lock);
    if (registration >= 0)
        (void)esi_os_shutdown(registration, SHUT_WR); /* it fails only if the connection is lost already */
    esi_uninterrupted_unlock(&registration_lock, before);
}

static void registration_await_loopback(const char *name)
{
    es_log(ES_LOG_WARNING, "join: the loopback interface is down, so commands and nodes cannot find %s yet",
           name);
    while (!is_ending && esi_loopback_is_down())
        es_sleep(LOOPBACK_POLL_MS);
    if (!is_ending)
        es_log(ES_LOG_NOTICE, "join: the loopback interface is up");
}

void esi_registration_main(es_term argument)
{
    char name[ESI_NODE_NAME_MAX + 1] = "";
    es_bin text;
    int port = 0;
    es_pid caller;
    uint32_t creation, later_creation;
    if (!es_match(argument, ES_TUPLE(&text, &port, &caller)))
        return;
    memcpy(name, text.data, text.size);
    is_ending = false;
    mapper.count = mapper_loopback.count = node_listeners.count = 0;
    const bool awaits_loopback = may_await_loopback && esi_loopback_is_down();
    int64_t fd = awaits_loopback ? ES_ENOTFOUND : register_here(name, (uint16_t)port, &creation);
    if (fd == ES_ENOTFOUND) {
        creation = esi_creation_new();
    } else if (fd < 0) {
        char detail[256];
        const bool is_down = (fd == ES_EOS || fd == ES_ETIMEOUT) && esi_loopback_is_down();
        snprintf(detail, sizeof detail, "%s",
                 is_down ? "the loopback interface is down: run `ip link set lo up` first"
                         : es_last_detail());
        stop_mapper();
        es_send(caller, ES_TUPLE(not_registered, fd, detail));
        return;
    }
    es_send(caller, ES_TUPLE(registered, creation));
    if (awaits_loopback)
        registration_await_loopback(name);
    for (;;) {
        if (fd >= 0)
            wait_for_loss((int)fd);
        else
            es_sleep(fd == ES_ENOTFOUND ? TRY_AGAIN_MS : PAUSE_MS);
        if (is_ending) {
            stop_mapper();
            return;
        }
        /* The pids of this node keep the first creation. */
        fd = register_here(name, (uint16_t)port, &later_creation);
        if (fd < 0 && fd != ES_ENOTFOUND && !is_ending) {
            char detail[256];
            snprintf(detail, sizeof detail, "%s", es_last_detail());
            es_log(ES_LOG_WARNING, "%s cannot be registered again: %s", esi_self()->name, detail);
        }
    }
}
