/* entity/server/hosting.h - what the host of a service and its shard hosts share: limits, counts and the log.
 *
 * They are the *members*. A host that has crashed leaves shard hosts that are still ending. The next host waits for
 * them, so all members belong to one host.
 *
 * I1  `load_demand` is the number of permits that shard hosts hold or wait for. They hold at most ESI_LOADING_MAX.
 * I2  A permit that is returned above that number goes to the first waiter, or is spare until one queues.
 *
 * The lock guards the fields that say so. It is taken in the runtime, with no other lock held, and by the start of an
 * entity only while ESI_LOADING_MAX entities load. All atomic accesses are seq_cst. Call from: a member, outside the
 * runtime. */
#ifndef ENTITY_SERVER_HOSTING_H
#define ENTITY_SERVER_HOSTING_H

#include "entity/server/directory.h"

enum { ESI_HOST_TICK_MS = 20, ESI_KEY_TEXT_BYTES = 48 };

/* A permit for the shard host that has waited for one. */
ES_ATOM(esi_load_permit, "$entity_permit");

/* Ends the members of the previous host, and makes the caller the host. `*is_member` becomes true in the same stay in
 * the runtime, for the caller's destructor. */
void esi_hosting_begin(struct esi_directory *directory, bool *is_member);

/* Makes a child of the host a member, likewise. `*is_member` stays false if another host has begun. */
void esi_hosting_join(struct esi_directory *directory, bool *is_member);

/* For the destructor of a member. The last one logs what was killed and dropped. */
void esi_hosting_leave(struct esi_entities *service);

/* Takes a permit to load one entity. False: esi_load_permit brings it later, and `waiter` is in use until then. */
bool esi_hosting_take_permit(struct esi_hosting *hosting, struct esi_permit_waiter *waiter);
void esi_hosting_return_permit(struct esi_hosting *hosting);

/* Logs the failure of one entity, at most once a second: a store that is down fails many at once. */
void esi_hosting_log(struct esi_entities *service, const char *key, const char *text, int64_t dropped);

/* Logs the entities that were killed since the last call. */
void esi_hosting_log_kills(struct esi_entities *service);

#endif
