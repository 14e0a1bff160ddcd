/* entity/server/shard_host.h - the process that starts and stops the entities of one shard, and relays the calls that
 * other nodes send to it. So requests for different shards pass no common process.
 *
 * The host passes on to it the messages `open`, `close` and `reload` of host.h, and sends it
 *   tick          forward the messages that wait for another holder
 *   {stop, Host}  end with `shutdown`
 * It sends {closed, Shard, Number} to the service's process, and `killed` to the host when the log lacks kills. It ends
 * with the host, and its entities are killed then. */
#ifndef ENTITY_SERVER_SHARD_HOST_H
#define ENTITY_SERVER_SHARD_HOST_H

#include "entity/shard/record.h"

/* Starts it, linked to the caller. `top` is the service's process. Errors as es_start_function(). Call from: the host. */
ES_CHECKED es_err esi_shard_host_start(struct esi_entities *service, int32_t shard, es_pid top, es_pid *out);

#endif
