/* cluster/elastic/gossip.h - the messages between the processes of one elastic service.
 *
 * A message is {member, 1, Node, Shards, Body}, where 1 is the version of the protocol. Each may be lost.
 * Body is
 *   {status, Fields, Heard, Served, Pid | undefined}   from a member, to all others and to a client that polls
 *   {poll, WantsNames}                                 from a client
 *   {names, Nodes}                                     the members that the sender hears, and itself
 *   {state, Seat, Timeline, Number, State}             the state of a copy, for its successor
 *
 * Call from: the service's process. */
#ifndef CLUSTER_ELASTIC_GOSSIP_H
#define CLUSTER_ELASTIC_GOSSIP_H

#include "cluster/elastic/state.h"

enum { ESI_GOSSIP_POLL_MS = 250, ESI_GOSSIP_NODES_MAX = 256 };

/* Sends the member's status to all others. */
void esi_gossip_send_status(const struct esi_elastic *e, int64_t now_ns);

/* Asks the members for their statuses, if that is due. Returns when to call it again. */
int64_t esi_gossip_poll(struct esi_elastic *e, int64_t now_ns);

/* Handles a status, a poll or names, and ignores any other message. Returns whether a decision is due. */
bool esi_gossip_handle(struct esi_elastic *e, es_term message, int64_t now_ns);

struct esi_gossip_state {
    int seat; /* of the sender */
    int64_t timeline, number;
    es_term term; /* lent */
};

void esi_gossip_send_state(const struct esi_elastic *e, int seat, int64_t number, es_term state);

/* Returns whether `message` has a state. */
bool esi_gossip_read_state(es_term message, struct esi_gossip_state *out);

#endif
