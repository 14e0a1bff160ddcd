/* cleartext.c - checks whether a node without TLS would connect outside loopback, and logs the warnings. */
#include "cluster/security/cleartext.h"

#include <engset/logger.h>
#include <engset/process.h>
#include <stdatomic.h>
#include <string.h>
#include "cluster/conn/connection_table.h"
#include "cluster/node/identity.h"
#include "platform/clock.h"

enum { RESOLVE_MS = 7000, KEPT_MS = 5000 };

static bool cleartext_is_limited(void)
{
    return !esi_self()->encrypt && !esi_self()->allows_cleartext;
}

static bool cleartext_has_outside(const struct esi_addresses *addresses)
{
    for (int i = 0; i < addresses->count; i++)
        if (!esi_address_is_loopback(&addresses->all[i]))
            return true;
    return false;
}

/* Connecting to a host without an address fails by itself. If the resolver fails, the host may be
 * anywhere. */
static bool cleartext_is_outside(struct esi_cleartext_cache *cache, es_atom node)
{
    for (int i = 0; i < ESI_CLEARTEXT_NODES_MAX; i++)
        if (es_atom_equal(cache->answers[i].node, node) && es_now_ns() < cache->answers[i].until_ns)
            return cache->answers[i].is_outside;
    struct esi_addresses addresses;
    const es_err error = esi_addresses_of_host(strchr(es_atom_text(node), '@') + 1, &addresses,
                                               es_now_ns() + RESOLVE_MS * ESI_NS_PER_MS);
    const bool is_outside = error == ES_OK ? cleartext_has_outside(&addresses) : error != ES_ENOTFOUND;
    cache->answers[cache->next++ % ESI_CLEARTEXT_NODES_MAX] =
        (struct esi_cleartext_answer){node, es_now_ns() + KEPT_MS * ESI_NS_PER_MS, is_outside};
    return is_outside;
}

bool esi_cleartext_ignores(struct esi_cleartext_cache *cache, es_atom node)
{
    if (!cleartext_is_limited() || !esi_node_name_is_valid(es_atom_text(node), es_atom_length(node)) ||
        !es_pid_is_none(esi_conn_table_find(node)) || !cleartext_is_outside(cache, node))
        return false;
    if (!atomic_exchange(&esi_self()->has_ignored_outside, true))
        es_log(ES_LOG_WARNING,
               "ignores %s and other nodes outside loopback that it learns of, and their global names: its "
               "connections are not encrypted. Use es_tls_node_join(), or set .hidden or .insecure_cleartext",
               es_atom_text(node));
    return true;
}

void esi_cleartext_warn(const char *node, const struct esi_addresses *addresses)
{
    if (cleartext_is_limited() && cleartext_has_outside(addresses) &&
        !atomic_exchange(&esi_self()->has_called_outside, true))
        es_log(ES_LOG_WARNING,
               "calls %s outside loopback in clear text: use es_tls_node_join(), or set .insecure_cleartext",
               node);
}
