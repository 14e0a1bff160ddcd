/* entity/shard/leases.h - the leases of all shards of a service on one node. As cluster/service/lease.h, whose
 * rules each of them follows, it has no clock and sends nothing. Nodes are positions in the service's list.
 *
 * A packet has an entry for each shard. An entry is a mask of 16 bits, and 64 bits for each field of the status
 * that differs from the status before it; both are big-endian. The mask 0x8000 means: no status. Neighbouring
 * shards mostly have one holder and are renewed together, so that a shard at rest takes two bytes. */
#ifndef ENTITY_SHARD_LEASES_H
#define ENTITY_SHARD_LEASES_H

#include <engset/term.h>
#include "cluster/service/lease.h"

enum { ESI_LEASES_FIELDS = 10, ESI_LEASES_ENTRY_BYTES_MAX = 2 + 8 * ESI_LEASES_FIELDS };

struct esi_ranked_lease {
    struct esi_lease lease; /* its nodes are ranks: 0 is the one that this shard prefers */
    struct esi_lease_plan plan;
    uint8_t node_of[ESI_LEASE_NODES_MAX], rank_of[ESI_LEASE_NODES_MAX];
};

/* The caller sets all but `beat_ns` before esi_leases_init(), and owns the array. */
struct esi_leases {
    int shard_count, node_count, self;
    int64_t lease_ns, beat_ns;
    bool is_impaired; /* as in a lease; the caller may change it before each decision */
    struct esi_ranked_lease *shards;
};

void esi_leases_init(struct esi_leases *l, int64_t incarnation, int64_t now_ns);

/* Reads the packet of a node with any number of shards. `*out` gets all its flags and its highest numbers.
 * Returns the number of entries; -1: it is malformed. */
int esi_leases_summarize(es_bin packet, struct esi_lease_status *out);

/* Ignores a packet that is malformed. */
void esi_leases_on_packet(struct esi_leases *l, int from, es_bin packet, int64_t now_ns);

/* As esi_lease_decide(). `is_resting`: this node is to hold no shard. Returns when to decide again. */
int64_t esi_leases_decide(struct esi_leases *l, bool is_resting, int64_t now_ns, int64_t floor);

/* Writes what the last decision has for the node `to`, and returns its size; 0: nothing. `packet` has
 * ESI_LEASES_ENTRY_BYTES_MAX for each shard. */
size_t esi_leases_packet_for(const struct esi_leases *l, int to, uint8_t *packet);

/* Returns the holder as far as this node knows, or ESI_LEASE_NO_NODE. */
int esi_leases_holder(const struct esi_leases *l, int shard, int64_t now_ns);

/* Returns whether `node` is this one or in contact with it, and has all `flags`, which concern the whole node. */
bool esi_leases_node_has(const struct esi_leases *l, int node, int64_t flags, int64_t now_ns);

#endif
