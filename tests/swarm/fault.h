/* tests/swarm/fault.h - the part of the fault injection that only the driver uses. */
#ifndef TESTS_SWARM_FAULT_H
#define TESTS_SWARM_FAULT_H

#include "swarm.h"

/* Makes the calling process crash in one of its next calls of swarm_jitter(). */
void fault_arm(void);

/* Whether one of the injected faults has this exit reason. */
bool fault_is_injected(es_term reason);

/* Fails if more processes have crashed than were made to. This notices a crash that no process observes. */
void fault_check_crash_count(void);

#endif
