/* cluster/elastic/elastic.h - the source of leases for `nodes = elastic` and `elastic_client`, for entities
 * and for ES_SERVICE(). It carries out what rules/member.h decides. After each decision the service opens and
 * stops the shards as .rules.member.shards says.
 *
 * The store has no mark for the mode of a service without stored entities. So a joiner first asks the
 * connected nodes, and takes no shards while one runs the service in another mode.
 *
 * Call from: the service's process. */
#ifndef CLUSTER_ELASTIC_ELASTIC_H
#define CLUSTER_ELASTIC_ELASTIC_H

#include "cluster/elastic/state.h"

/* How long a member that stops tries to empty its seat. If it fails, it is evicted later. */
enum { ESI_ELASTIC_LEAVE_MS = 2000 };

/* Returns the state, which the process owns as by es_alloc(). `config` must stay. Set .probe and .context
 * next. */
struct esi_elastic *esi_elastic_new(const struct esi_service_config *config, int shard_count,
                                    bool is_singleton);

/* Starts the process of the store, unless this node is a client. `waits`: for the first response, for at most
 * 4 s, so that the start fails if the store rejects the service. Errors have a detail. */
ES_CHECKED es_err esi_elastic_start(struct esi_elastic *e, const es_store *own_store, const char *database,
                                    bool waits);

/* Takes a message of the store's process or of another node, and ignores any other. Returns whether a
 * decision is due. The caller exits with {bad_service, Text} if the store rejects the service. */
bool esi_elastic_handle(struct esi_elastic *e, es_term message);

/* `node` has answered a probe, or has asked for a vote. */
void esi_elastic_on_other_mode(struct esi_elastic *e, es_atom node);

/* Returns when to decide again. */
int64_t esi_elastic_decide(struct esi_elastic *e);

/* Call it before a member rests or leaves by request. It then keeps its shards while no other could claim
 * them, as .rules.member.is_staying shows. That takes at most half of the time that the caller's supervisors
 * and ES_STOP_MS leave beyond `reserve_ms`, the time in which its shards stop. */
void esi_elastic_allow_stay(struct esi_elastic *e, int64_t reserve_ms);

/* Returns whether a member that must leave should still wait for that: it has a seat, and the store works. */
bool esi_elastic_is_leaving(const struct esi_elastic *e);

/* An upgrade has replaced the specification, whose .store is now `own_store`. */
void esi_elastic_renew(const struct esi_elastic *e, const es_store *own_store);

#endif
