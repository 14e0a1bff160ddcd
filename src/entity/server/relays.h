/* entity/server/relays.h - starts a process for each call of another node, so that no host waits for an entity or a
 * store. The host and each shard host have their own relays, and all count for one limit.
 *
 * I1  A relay counts before its owner checks that the node takes calls. The host stops taking calls before it reads the
 *     count. So no relay starts after the host has read 0. While it takes none, it gets a message at each fall to 0,
 *     and when a relay is lost.
 *
 * Call from: a member of hosting.h, which traps exits. */
#ifndef ENTITY_SERVER_RELAYS_H
#define ENTITY_SERVER_RELAYS_H

#include "entity/server/directory.h"

struct esi_relays {
    struct esi_entities *service;
    struct esi_map pids; /* nodes of es_alloc() */
};

/* Starts a linked relay, or refuses the call. `request` is for esi_route_relay() or esi_listing_relay(). */
void esi_relays_start(struct esi_relays *relays, es_term from, es_term request);

/* `pid` has ended. Returns whether it was one of these relays. */
bool esi_relays_on_exit(struct esi_relays *relays, es_pid pid, es_term reason);

/* Does the node give up its name? */
bool esi_relays_node_is_leaving(const struct esi_directory *directory);

#endif
