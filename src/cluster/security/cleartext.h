/* cluster/security/cleartext.h - keeps a loopback node from connecting to other hosts in clear text by
 * itself.
 *
 * It concerns only a node that has joined without TLS and without .insecure_cleartext. Process only. */
#ifndef CLUSTER_SECURITY_CLEARTEXT_H
#define CLUSTER_SECURITY_CLEARTEXT_H

#include <engset/term.h>
#include "cluster/node/address.h"

enum { ESI_CLEARTEXT_NODES_MAX = 16 };

/* The latest answers, since one node may own many global names. All zero at first. */
struct esi_cleartext_cache {
    struct esi_cleartext_answer {
        es_atom node;
        int64_t until_ns;
        bool is_outside;
    } answers[ESI_CLEARTEXT_NODES_MAX];
    unsigned next;
};

/* Returns true if this node must ignore `node`, which a peer has named: it is not connected, and its host has
 * an address outside loopback. May wait for the resolver. Warns once after each join. */
bool esi_cleartext_ignores(struct esi_cleartext_cache *cache, es_atom node);

/* This node is about to connect to `node` at `addresses`. Warns once after each join if one is outside
 * loopback. */
void esi_cleartext_warn(const char *node, const struct esi_addresses *addresses);

#endif
