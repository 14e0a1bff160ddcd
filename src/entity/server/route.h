/* entity/server/route.h - brings a request to its entity, on this node or another: esi_entity_router.
 *
 * A local call that was not carried out fails with {moved | not_done, Text, Reference}. The call's own reference
 * tells this from an exit reason. Only `moved` is repeated.
 *
 * Other nodes call the host:
 *   hello                           its pid; `moved` if the node gives up its name
 *   {local, Key, Request, Ms}       a Result; the entity must be on this node
 *   {call, Key, Request, Ms}        a Result; it may be on any node. Ms may be `infinity`
 *   {whereis, Key, [], Ms}          as `local`, for its pid
 *   {stopped, Pid}                  ok; that host has answered each call that it has handled
 * and send it {send, Key, Message}. A Result is {ok, Reply}, {error, Reason}, {not_done, Text}, `timeout`, or, but
 * for `call`, `moved`. */
#ifndef ENTITY_SERVER_ROUTE_H
#define ENTITY_SERVER_ROUTE_H

#include "entity/server/directory.h"

/* Carries out one of the three calls with a Result, and answers `from`. Process only. */
void esi_route_relay(struct esi_entities *service, es_term from, es_term call);

/* Queues a message of another node. Errors have a detail. Process only. */
es_err esi_route_accept(struct esi_entities *service, es_term key, es_term message);

/* Notes {stopped, Pid}. Process only. */
void esi_route_note_stopped(struct esi_directory *directory, es_pid host);

/* Returns the other node that holds `shard`; w is 0 if none is known. Any thread. */
es_atom esi_route_holder(const struct esi_entities *service, int32_t shard);

#endif
