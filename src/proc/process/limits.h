/* proc/process/limits.h - changes the limits of a running process. */
#ifndef PROC_PROCESS_LIMITS_H
#define PROC_PROCESS_LIMITS_H

#include <engset/proc.h>

/* The fields of es_spawn_options with these names. */
enum esi_limit { ESI_MESSAGE_LIMIT, ESI_MESSAGE_LIMIT_POLICY, ESI_MEMORY_LIMIT_BYTES };

/* The local process `pid` takes the limit before the caller's next message to it. Messages that were queued without
 * a limit never count. Does not wait. ES_ENOMEM. Call from: a process, outside the runtime. */
ES_CHECKED es_err esi_limit_change(es_pid pid, enum esi_limit limit, uint64_t value);

#endif
