/* entity/server/route.h - brings a request to its entity, on this node or another: esi_entity_router.
 *
 * A local call that was not carried out fails with {moved | not_done | unknown, Text, Reference}. The call's own
 * reference tells this from an exit reason. Only `moved` is repeated.
 *
 * Other nodes call the host:
 *   hello                           its pid; `moved` if the node gives up its name
 *   {local, Key, Request, Ms}       a Result; the entity must be on this node
 *   {call, Key, Request, Ms}        a Result; it may be on any node. Ms may be `infinity`
 *   {whereis, Key, [], Ms}          as `local`, for its pid
 *   {internal, Key, Request, Ms}    as `local`, for a call of internal.h
 *   {pending, Key, [], Ms}          as `call`, for these two calls of internal.h
 *   {drop, Key, Receiver, Ms}
 *   {mark, ...}                     as in store/query.h
 *   format                          the highest format of a store that this node knows
 *   {stopped, Pid}                  ok; that host has answered each call that it has handled
 * and send it {send, Key, Message}. A Result is {ok, Reply}, {error, Reason}, {not_done, Text}, `timeout`, or, but
 * for `call`, `moved`.
 *
 * A router also sends the host {locate, Shard, Asker}. Asker is its own host, and gets {located, Shard, Host, Pid}.
 * The router then makes its calls for that shard to Pid, the shard host. Messages still
 * go to the host, and no call may overtake one. So after a message the calls go to the host too, until one is
 * answered. A connection keeps only the order of each sender's signals, so the sender waits for an answer of its own. */
#ifndef ENTITY_SERVER_ROUTE_H
#define ENTITY_SERVER_ROUTE_H

#include "entity/server/directory.h"

/* Returns whether `call` is one of those with a Result. */
bool esi_route_is_relayed(es_term call);

/* Makes a call of internal.h to `entity`, which is {Service, Key}. It looks for the holder for at most 5 s.
 * Otherwise as es_try_call(). Process only. */
ES_CHECKED es_err esi_route_call_internal(es_term entity, es_term request, int64_t timeout_ms, es_term *out);

/* Carries out one of the calls with a Result, and answers `from`. Process only. */
void esi_route_relay(struct esi_entities *service, es_term from, es_term call);

/* Queues a message of another node. Errors have a detail. Process only. */
es_err esi_route_accept(struct esi_entities *service, es_term key, es_term message);

/* Notes {stopped, Pid}. Process only. */
void esi_route_note_stopped(struct esi_directory *directory, es_pid host);

/* Notes {located, Shard, Host, Pid}. Process only. */
void esi_route_note_located(struct esi_directory_shard *shard, es_pid host, es_pid shard_host);

/* Returns the other node that holds `shard`; w is 0 if none is known. An idle client then finds out. Any thread,
 * outside the runtime. */
es_atom esi_route_holder(struct esi_entities *service, int32_t shard);

#endif
