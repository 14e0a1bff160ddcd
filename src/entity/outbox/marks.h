/* entity/outbox/marks.h - detects that the databases of two services are from different times. The model is
 * models/marks.pml.
 *
 * Each service stores a *mark* for the other: two random numbers, of which the first is copied from the second of the
 * other mark. The two replace their marks in turns, and so form a chain. They *match* if one continues the other.
 *
 * The chain advances three times between a commit in one database and a dependent commit in the other. So a copy that
 * lacks the first commit matches no copy that has the second one. Marks that do not match never advance.
 *
 * One process for each other service, the *keeper*, advances the chain for all relays that wait. Process only. */
#ifndef ENTITY_OUTBOX_MARKS_H
#define ENTITY_OUTBOX_MARKS_H

#include "entity/shard/record.h"

/* The keepers of one service. They are linked to the process that owns this. */
struct esi_marks {
    struct esi_entities *service;
    struct esi_marks_keeper *keepers;
};

/* Finds or starts the keeper for the service with the binary name `peer`. It is ES_NO_PID if the two share a database,
 * or can have no marks. Errors as es_spawn(). */
ES_CHECKED es_err esi_marks_find_keeper(struct esi_marks *marks, es_term peer, es_pid *out);

/* Ignores a process that is no keeper. */
void esi_marks_on_exit(struct esi_marks *marks, es_pid pid);

/* Lets the keepers compare the marks with those of all other services of this node. Does not wait. */
void esi_marks_audit(struct esi_marks *marks);

/* Waits until the chain has advanced on these two timelines. They are equal for one database with two
 * addresses, whose marks stop matching if the services have used different servers. The chain then advances
 * only once for each timeline. Errors have a detail.
 *   ES_EEXIST  a store is on another timeline
 *   ES_EPROTO  the marks do not match
 *   ES_EBUSY   a store has failed */
ES_CHECKED es_err esi_marks_advance(es_pid keeper, int64_t own_timeline, int64_t peer_timeline);

/* Makes the marks match, for an operator. Errors have a detail. ES_ENOTFOUND: they match already. */
ES_CHECKED es_err esi_marks_reset(struct esi_entities *service, const char *peer);

#endif
