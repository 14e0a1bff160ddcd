/* entity/alarm/alarms.h - the process that wakes the entities of one service on this node, when their alarms or their
 * posted messages are due.
 *
 * It gets {due, Shard, Ms}: a record of that shard may be due from this time of es_wall_ms() on. The host sends that
 * when a shard opens, and a writer before each commit that stores a time. */
#ifndef ENTITY_ALARM_ALARMS_H
#define ENTITY_ALARM_ALARMS_H

#include "entity/shard/record.h"

/* Starts it, linked to the caller, unless the store cannot have alarms. It ends with the caller. Errors as es_spawn().
 * Call from: the service's process, after the writers have started, and before a shard opens. */
ES_CHECKED es_err esi_alarms_start(struct esi_entities *service);

#endif
