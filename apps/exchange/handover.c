/* exchange/handover.c - see handover.h. */
#include "handover.h"
#include <engset/release.h>
#include "calls.h"
#include "exchange.h"

ES_ATOMS(listener, datagram);
ES_ATOM(no_node, "nonode@nohost");

es_atom handover_node(void)
{
    return es_atom_equal(es_node_name(), no_node) ? (es_atom){0} : es_node_name();
}

/* The old OS process gives up its name before the new one starts the exchange. */
bool handover_is_old(void)
{
    return exchange->node.w && !es_atom_equal(es_node_name(), exchange->node);
}

bool handover_is_known(const struct sip_message *m)
{
    char key[SIP_CALL_ID_MAX];
    return calls_find(sip_text(m, SIP_CALL_ID), key) == CALLS_OURS;
}

/* What begins something new stays here, so it does not depend on the old OS process. */
bool handover_pass_on(const struct sip_message *m, es_bin bytes)
{
    const es_atom old = es_release_predecessor();
    const bool is_in_call = m->status != 0 || m->at[SIP_TO_TAG] || m->method == SIP_CANCEL;
    char key[SIP_CALL_ID_MAX];
    const enum calls_owner owner = old.w ? calls_find(sip_text(m, SIP_CALL_ID), key) : CALLS_OURS;
    if (owner == CALLS_OURS || (owner == CALLS_NONE && !is_in_call))
        return false;
    es_send(ES_AT(listener, old), ES_TUPLE(datagram, m->source.ip, m->source.port, bytes));
    return true;
}

/* The new OS process takes over the calls that only linger, or wait for a process. */
bool handover_is_drained(void)
{
    return es_members(exchange_calls, NULL, 0) == 0;
}
