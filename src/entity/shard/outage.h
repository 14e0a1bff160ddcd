/* entity/shard/outage.h - finds out whether this node alone lacks the store. Only then does it give up its shards.
 *
 * A node that lacks it asks the other voters four times a second, with {store_down, Node}. Each tries its own
 * connection, and if that works answers {store_up, Id}. Each message may be lost.
 * Call from: the service's process. */
#ifndef ENTITY_SHARD_OUTAGE_H
#define ENTITY_SHARD_OUTAGE_H

#include "entity/shard/holding.h"

/* All zero at first. */
struct esi_outage {
    int64_t ask_ns;                   /* when to ask again; 0: this node has the store */
    int64_t up_since_ns, up_until_ns; /* others have had the store all that time */
    bool is_local;                    /* this node is to hold no shard */
};

/* Returns whether `message` is one of the two. `takes_shards`: this node would take those of another. */
bool esi_outage_handle(struct esi_outage *o, const struct esi_holding *h, es_term message, bool takes_shards);

/* Sets .is_local. Returns when to decide again; 0: at any time. */
int64_t esi_outage_decide(struct esi_outage *o, const struct esi_holding *h);

#endif
