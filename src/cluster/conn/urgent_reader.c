/* urgent_reader.c - delivers the messages of an urgent connection, and answers its probes. */
#include "cluster/conn/urgent_reader.h"

#include <endian.h>
#include <engset/logger.h>
#include <engset/memory.h>
#include <engset/port.h>
#include <engset/process.h>
#include "cluster/conn/connection_table.h"
#include "cluster/conn/dispatch.h"
#include "cluster/conn/tick.h"
#include "cluster/security/atom_quota.h"

static const char closed[] = "it is closed";

static bool urgent_read_exactly(int fd, void *out, size_t size)
{
    return es_read_exactly(fd, out, size, esi_tick_deadline_ns(es_now_ns())) == (int64_t)size;
}

/* This function and the next return NULL, or why the connection ends. */
static const char *urgent_answer_probe(int fd, es_atom node)
{
    const uint64_t answer = htobe64((uint64_t)esi_conn_table_urgent(node).in_bytes);
    const int64_t written = es_write(fd, &answer, sizeof answer, esi_tick_deadline_ns(es_now_ns()));
    return written == sizeof answer ? NULL : closed;
}

static const char *urgent_read_message(int fd, struct esi_peer *peer, size_t size)
{
    if (size > ESI_URGENT_FRAME_MAX)
        return "a frame is longer than 2 MiB";
    const char *error = closed;
    uint8_t *frame = es_alloc(size);
    if (urgent_read_exactly(fd, frame, size)) {
        const uint32_t quota = esi_atom_quota_left(peer->node);
        peer->new_atoms = quota;
        error = esi_dispatch_urgent(peer, frame, size);
        esi_dispatch_flush(peer);
        if (peer->new_atoms < quota)
            esi_atom_quota_use(peer->node, quota - peer->new_atoms);
    }
    es_free(frame);
    return error;
}

void esi_urgent_read(int fd, es_atom node, uint32_t local_creation)
{
    struct esi_peer peer = {.node = node};
    const char *error = NULL;
    while (!error) {
        uint32_t length;
        if (!urgent_read_exactly(fd, &length, sizeof length))
            return;
        if (!esi_is_member || esi_self()->creation != local_creation)
            return;
        error = length ? urgent_read_message(fd, &peer, be32toh(length)) : urgent_answer_probe(fd, node);
    }
    if (error != closed)
        es_log(ES_LOG_WARNING, "the connection for the votes of %s is closed: %s", es_atom_text(node), error);
}
