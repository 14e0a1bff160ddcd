/* entity/alarm/alarms.h - the process that wakes the entities of one service on this node, when their alarms or their
 * posted messages are due.
 *
 * It gets these messages. Keys are encoded.
 *   {due, Shard, Ms}          a record may be due from this time of es_wall_ms() on: a shard has opened, a writer has
 *                             another timeline, or is about to commit an alarm
 *   {committing, Shard, Key}  a writer is about to commit a record that is ESI_ALWAYS_DUE
 *   {report, Shard, Key, DueReceivers, WaitMs, AlarmMs, MessageCount, PostedMs}   an entity's struct esi_work */
#ifndef ENTITY_ALARM_ALARMS_H
#define ENTITY_ALARM_ALARMS_H

#include "entity/shard/record.h"

/* Starts it, linked to the caller, unless the store cannot have alarms. It ends with the caller. Errors as es_spawn().
 * Call from: the service's process, after the writers have started, and before a shard opens. */
ES_CHECKED es_err esi_alarms_start(struct esi_entities *service);

#endif
