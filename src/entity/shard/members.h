/* entity/shard/members.h - the shards of a service of entities in an elastic mode. It joins
 * cluster/elastic/elastic.h, which is the source of the leases, to holding.h. Call from: the service's
 * process. */
#ifndef ENTITY_SHARD_MEMBERS_H
#define ENTITY_SHARD_MEMBERS_H

#include "cluster/elastic/elastic.h"
#include "entity/shard/holding.h"

/* Sets `h->elastic`, and starts it. `h` is initialized. Errors have a detail. */
ES_CHECKED es_err esi_shard_members_start(struct esi_holding *h, const char *database);

/* These are the counterparts of esi_holding_handle() and esi_holding_decide(). The caller first sets whether
 * the member is drained, rests or must leave. */
bool esi_shard_members_handle(struct esi_holding *h, es_term message);
int64_t esi_shard_members_decide(struct esi_holding *h);

#endif
