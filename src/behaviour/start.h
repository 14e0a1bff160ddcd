/* behaviour/start.h - starts a process for a supervisor. */
#ifndef BEHAVIOUR_START_H
#define BEHAVIOUR_START_H

#include <engset/behaviour.h>

/* As esi_start(), for a process that called esi_gen_heeds() and can stop its children. If it is told to end
 * during the start, the new process counts as started although it is not ready, and is stopped with the
 * others. If it was told before, no process is spawned, and the result is ES_ECLOSED with the reason
 * `shutdown`. `via` is its name in a registry, or es_none(); ES_EEXIST: that name is taken.
 * After a failure `*out` is the process that has exited, or ES_NO_PID. */
ES_CHECKED es_err esi_start_child_of_mine(es_term via, const es_spawn_options *options,
                                          const es_behaviour *behaviour, es_term args, es_pid *out,
                                          es_term *why);

#endif
