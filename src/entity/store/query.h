/* entity/store/query.h - the calls of a writer that concern no single row. It answers them between its batches.
 *
 *   migrate                               ok
 *   {list, After, Count}                  {ok, [{Key, Row}]}; Row is `damaged` or a binary. [] only at the end
 *   {due, Shard, Number, Ms, Key, Count}  {ok, [{Ms, Key}]}, those that follow Ms and Key; or `not_migrated`
 *   {pending, Shard, Ms, Key}             {ok, [{Ms, Key, Extra}]}, likewise, for any shard. [] only at the end
 *   {mark, PeerId, Expected, Desired}     {ok, StoreId, Timeline, Mark}: outbox/marks.h; or `undefined`
 *   orphans                               ok; it logs the services that have work in the database, but do not run here
 *
 * Keys are encoded. Each may also get {not_done, Text} or {locked, Text}. Process only. */
#ifndef ENTITY_STORE_QUERY_H
#define ENTITY_STORE_QUERY_H

#include "entity/store/fences.h"

bool esi_store_is_query(es_term call);

/* Answers `from`, unless the store fails: the result is then its error, with its detail. */
ES_CHECKED es_err esi_store_query_serve(struct esi_entities *service, struct esi_fences *fences,
                                        struct esi_store_connection connection, es_term from, es_term call);

/* Loads a row that no program is likely to have, and so finds out whether the service is migrated. */
ES_CHECKED es_err esi_store_load_probe(struct esi_entities *service, struct esi_store_connection connection,
                                       int64_t timeout_ms);

#endif
