/* exchange/handover.c - see handover.h. */
#include "handover.h"
#include <engset/release.h>
#include "exchange.h"

ES_ATOMS(directory, find, listener, datagram, farewells);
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
    es_pid pid;
    es_term answer = exchange_ask(directory, ES_TUPLE(find, sip_text(m, SIP_CALL_ID)));
    const bool is_known = es_get_pid(answer, &pid);
    es_drop(answer);
    return is_known;
}

/* What begins something new stays here, so it does not depend on the old OS process. */
bool handover_pass_on(const struct sip_message *m, es_bin bytes)
{
    const es_atom old = es_release_predecessor();
    const bool is_in_call = m->status != 0 || m->at[SIP_TO_TAG] || m->method == SIP_CANCEL;
    if (!old.w || !is_in_call || handover_is_known(m))
        return false;
    es_send(ES_AT(listener, old), ES_TUPLE(datagram, m->source.ip, m->source.port, bytes));
    return true;
}

/* Legs that only linger do not count: the new OS process answers a repeated BYE, too. */
bool handover_is_drained(void)
{
    es_child_counts saying_goodbye;
    return es_members(exchange_calls, NULL, 0) == 0 &&
           es_count_children(farewells, &saying_goodbye) == ES_OK && saying_goodbye.active == 0;
}
