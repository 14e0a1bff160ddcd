/* peer_capabilities.c - replaces or drops the signals that the peer does not support. */
#include "cluster/signal/peer_capabilities.h"

#include <engset/match.h>
#include <engset/process.h>
#include <engset/send.h>
#include "behaviour/retry.h"
#include "cluster/conn/control.h"
#include "cluster/conn/handshake.h"
#include "cluster/signal/link_table.h"

ES_ATOMS(spawn_reply, notsup);

uint64_t esi_peer_capabilities_lacks(uint64_t flags)
{
#define NEEDS(name, number, traced, size, sender, needs, handler) all |= (needs);
    uint64_t all = 0;
    ESI_CONTROLS(NEEDS)
#undef NEEDS
    /* An isolated child has had no handshake, and reads all. */
    return flags & (ESI_NODE_DEMANDED | ESI_NODE_ALL_OF_25) ? all & ~flags : 0;
}

bool esi_peer_capabilities_replace(uint64_t lacks, es_term control, struct esi_outgoing *out)
{
    int64_t number = 0;
    uint64_t id;
    es_pid from, to;
    es_ref request;
    es_get_int64(es_tuple_get(control, 0), &number);
    if (!(lacks & esi_control_get(number)->needs))
        return false;
    if (es_match(control, ES_TUPLE(ESI_CONTROL_UNLINK, &id, &from, &to))) {
        esi_outgoing_add(out, es_lend(ES_TUPLE(ESI_CONTROL_OLD_UNLINK, from, to)), es_none(), 0);
        ESI_RETRY(esi_link_table_answer_unlink(from.id, to, id));
    } else if (es_match(control,
                        ES_TUPLE(ESI_CONTROL_SPAWN_REQUEST, &request, &from, ES_ANY, ES_ANY, ES_ANY))) {
        ESI_RETRY(es_send(from, ES_TUPLE(spawn_reply, request, notsup)));
    }
    return true;
}
