/* registrar.c - keeps this node registered at the port mapper of its host. */
#include "dist/registrar.h"

#include <engset/libc.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include <errno.h>
#include <string.h>
#include "dist/address.h"
#include "dist/epmd.h"
#include "dist/mapper.h"
#include "dist/self.h"

ES_ATOMS(registered, not_registered);

enum {
    REGISTER_MS = 5000,
    PAUSE_MS = 2000,
    TRIES = 100 /* 2 s: a node that ends may still have the name */,
    TRY_AGAIN_MS = 20,
    NS_PER_MS = 1000000
};

static es_pid mapper; /* ES_NO_PID: it runs elsewhere */

/* Starts a port mapper in this node. False: another one has taken the port. */
static bool start_mapper(void)
{
    es_address address;
    const char *any = esi_self()->is_wide ? "[::]:0" : "127.0.0.1:0";
    if (es_address_parse(any, &address) != ES_OK)
        return false;
    esi_address_set_port(&address, esi_epmd_port());
    int64_t fd = es_listen(&address, NULL);
    if (fd < 0)
        return false;
    mapper = es_spawn_link(esi_mapper_main, fd);
    if (!es_pid_is_none(mapper) && es_fd_give((int)fd, mapper) == ES_OK) {
        es_log(ES_LOG_INFO, "no port mapper runs at port %d: this node is the port mapper of its host",
               esi_epmd_port());
        return true;
    }
    es_close((int)fd);
    return false;
}

/* Afterwards its port is free. */
static void stop_mapper(void)
{
    if (es_pid_is_none(mapper))
        return;
    es_ref ref = es_monitor(mapper);
    es_unlink(mapper);
    es_send_exit(mapper, es_am_kill);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
    mapper = ES_NO_PID;
}

/* Returns the connection that keeps the node registered; < 0: an es_err. */
static int64_t register_here(const char *name, uint16_t port, uint32_t *creation)
{
    for (int tries = 0;; tries++) {
        int64_t fd = esi_epmd_register(name, port, esi_self()->is_hidden, creation,
                                       es_now_ns() + REGISTER_MS * (int64_t)NS_PER_MS);
        int code = fd == ES_EOS ? *es_errno() : 0;
        bool is_gone = fd == ES_ECLOSED || fd == ES_ETAKEN || code == ECONNREFUSED || code == ECONNRESET;
        if (!is_gone || tries == TRIES)
            return fd;
        /* Another node of this host is starting one, or the one before is ending, or the node that had the
         * name. */
        if (fd == ES_ETAKEN || !start_mapper())
            es_sleep(TRY_AGAIN_MS);
    }
}

/* The connection to the port mapper; -1: none. */
static _Atomic(int) registration = -1;
static _Atomic(bool) is_ending;

/* Waits until the port mapper has ended, or has been started again. */
static void wait_for_loss(int fd)
{
    uint8_t rest[64];
    registration = fd;
    while (es_read(fd, rest, sizeof rest, ES_INFINITY) > 0) {
    }
    registration = -1;
    es_close(fd);
}

void esi_registrar_end(void)
{
    is_ending = true;
    int fd = registration;
    if (fd >= 0)
        es_shutdown(fd, SHUT_WR);
}

void esi_registrar_main(es_term about)
{
    char name[ESI_NODE_NAME_MOST + 1] = "";
    es_bin text;
    int port = 0;
    es_pid asker;
    uint32_t creation, later_creation;
    if (!es_match(about, ES_TUPLE(&text, &port, &asker)))
        return;
    memcpy(name, text.data, text.size);
    is_ending = false;
    mapper = ES_NO_PID;
    int64_t fd = register_here(name, (uint16_t)port, &creation);
    if (fd < 0) {
        char why[256];
        snprintf(why, sizeof why, "%s", es_last_detail());
        stop_mapper();
        es_send(asker, ES_TUPLE(not_registered, fd, why));
        return;
    }
    es_send(asker, ES_TUPLE(registered, creation));
    for (;;) {
        if (fd >= 0)
            wait_for_loss((int)fd);
        else
            es_sleep(PAUSE_MS);
        if (is_ending) {
            stop_mapper();
            return;
        }
        fd = register_here(name, (uint16_t)port,
                           &later_creation); /* the pids of this node keep the first one */
        if (fd < 0) {
            char why[256];
            snprintf(why, sizeof why, "%s", es_last_detail());
            es_log(ES_LOG_WARNING, "%s cannot be registered again: %s", esi_self()->name, why);
        }
    }
}
