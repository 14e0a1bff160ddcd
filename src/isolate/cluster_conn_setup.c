/* cluster_conn_setup.c - the connection between the node and an isolated child. Both sides use this file. */
#include "isolate/isolate.h"

#include <engset/external.h>
#include <engset/link.h>
#include <engset/memory.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <sys/socket.h>
#include "cluster/conn/connection_table.h"
#include "cluster/conn/control.h"
#include "cluster/conn/encode.h"
#include "cluster/conn/handshake.h"
#include "cluster/conn/reader.h"
#include "cluster/conn/writer.h"
#include "cluster/signal/link_table.h"
#include "platform/clock.h"
#include "port/share.h"
#include "proc/process/trapping.h"

ES_ATOMS(go, node);

enum { FRAME_MS = 10000, FRAME_MAX = 64 << 20 };

es_atom esi_isolated_home(void)
{
    return node;
}

bool esi_isolated_write(int fd, es_literal term, const struct esi_alias *alias)
{
    struct esi_outgoing out;
    esi_outgoing_init(&out, 0, alias);
    esi_outgoing_add(&out, es_lend(term), es_none(), 0);
    int64_t size = (int64_t)out.used;
    bool is_written = es_write(fd, out.bytes, out.used, es_now_ns() + FRAME_MS * ESI_NS_PER_MS) == size;
    es_free(out.bytes);
    return is_written;
}

bool esi_isolated_read(int fd, unsigned flags, es_term *out)
{
    uint8_t head[4];
    const int64_t deadline_ns = es_now_ns() + FRAME_MS * ESI_NS_PER_MS;
    if (es_read_exactly(fd, head, sizeof head, deadline_ns) != sizeof head)
        return false;
    size_t size = (size_t)head[0] << 24 | (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
    if (size == 0 || size > FRAME_MAX)
        return false;
    uint8_t *bytes = es_alloc(size);
    bool is_read = es_read_exactly(fd, bytes, size, deadline_ns) == (int64_t)size &&
                   bytes[0] == ESI_PASS_THROUGH && es_binary_to_term(bytes + 1, size - 1, flags, out) > 0;
    es_free(bytes);
    return is_read;
}

/* A write to a child that has ended fails, while its exit reason may still be in the socket. Waits until the
 * reader has taken it. After the shutdown the peer can add nothing, so it cannot prolong the wait. */
static void isolated_read_rest(int fd, es_pid reader)
{
    if (es_shutdown(fd, SHUT_RD) != ES_OK)
        return;
    const es_ref monitor = es_monitor(reader);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

static void isolated_connection(es_term about)
{
    const uint64_t flags = ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS;
    int fd = -1;
    uint32_t creation = 0;
    es_atom peer = {0};
    es_pid here, there;
    if (!es_match(about, ES_TUPLE(&fd, &peer, &creation, &here, &there)))
        es_exit(es_am_badarg);
    /* No timeout: until `go`, the child writes its pid to `fd`, which an exit would close. */
    es_receive {
        es_case(go) {
        }
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))
            es_exit(es_am_noconnection);
    }
    const struct esi_alias alias = {esi_isolated_home(), here.id, there, there.node};
    es_pid reader = esi_spawn_borrower(esi_read_frames, ES_TUPLE(fd, peer, creation, es_self(), flags,
                                                                 ES_TUPLE(esi_isolated_home(), here, there)));
    if (es_pid_is_none(reader))
        es_exit(es_am_noconnection);
    if (!esi_write_signals(fd, peer, flags, here.id ? &alias : NULL))
        isolated_read_rest(fd, reader);
    esi_read_end(reader);
    esi_link_table_end_all();
    esi_conn_table_drop(peer, es_self());
    es_exit(es_am_noconnection);
}

/* An earlier child may have had the name `peer`, and its connection may still be ending. False: no memory. */
static bool isolated_claim(es_atom peer, es_pid conn)
{
    for (;;) {
        const es_pid holder = esi_conn_table_claim(peer, conn);
        if (es_pid_is_none(holder) || es_pid_equal(holder, conn))
            return !es_pid_is_none(holder);
        const es_ref monitor = es_monitor(holder);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                esi_conn_table_drop(peer, holder);
    }
}

es_pid esi_isolated_connect(int fd, es_atom peer, uint32_t creation, es_pid here, es_pid there)
{
    es_pid conn = esi_spawn_trapping(ES_WITH(.link = true), isolated_connection,
                                     ES_TUPLE(fd, peer, creation, here, there));
    /* From now on signals to the peer wait in the connection process's mailbox. */
    if (es_pid_is_none(conn) || !isolated_claim(peer, conn) || es_fd_give(fd, conn) != ES_OK)
        es_exit(es_am_system_limit);
    return conn;
}
