/* entity/server/entity.h - the process of an entity: a server whose replies wait for its store and its lease.
 *
 * It sends its shard host {loaded, Pid} before init. Besides the reasons of its server, it ends with {shutdown, Cause}:
 *   idle, moved, upgrade, deleted   another process may take the requests that wait
 *   {unknown, Text}                 its state is not, or may not be, the stored one */
#ifndef ENTITY_SERVER_ENTITY_H
#define ENTITY_SERVER_ENTITY_H

#include "entity/server/directory.h"
#include "entity/server/stored.h"

/* Spawns the process of `entry` under the lease `number`, linked to the caller. Errors as es_spawn(). */
es_pid esi_entity_spawn(struct esi_entities *service, const struct esi_entry *entry, int64_t number);

/* Is `reason` one of the first four above? */
bool esi_entity_end_is_planned(es_term reason);

/* Returns what the calling process stores. NULL: it is no entity with a stored state, or it is ending. `*has_served`
 * tells whether its start is over; that pointer may be NULL. */
struct esi_stored *esi_entity_stored(bool *has_served);

/* Does the calling entity's server lack .info? */
bool esi_entity_lacks_info(void);

/* Asks an entity to stop after the messages that wait for it now. */
void esi_entity_stop(es_pid entity);

#endif
