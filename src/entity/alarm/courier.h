/* entity/alarm/courier.h - makes one attempt to deliver the messages that one entity has posted to another. */
#ifndef ENTITY_ALARM_COURIER_H
#define ENTITY_ALARM_COURIER_H

#include "entity/shard/record.h"

/* Both entities are {Service, Key}, and the sender is one of `service`. It returns when nothing is left, or a call has
 * failed; the sender's record then says when to try again. `hash` stands for the pair. Process only. */
void esi_courier_run(struct esi_entities *service, es_term sender, es_term receiver, uint64_t hash);

#endif
