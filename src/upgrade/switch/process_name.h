/* upgrade/switch/process_name.h - names a process for an operator. */
#ifndef UPGRADE_SWITCH_PROCESS_NAME_H
#define UPGRADE_SWITCH_PROCESS_NAME_H

#include <engset/proc.h>

enum { ESI_DESCRIPTION_BYTES = 160 };

/* Writes the name, the pid, the label and the behaviour or function of a process, as far as it has them:
 * `till <0.18.1> "lane 3" (till_server)`. Of a process that has ended it writes the pid. It may read the
 * symbols of a file. The release handler, outside the runtime. */
void esi_process_describe(es_pid pid, char *out, size_t size);

/* Returns the name of the behaviour whose processes run `function`. NULL: it is neither a behaviour of a
 * loaded version nor the event manager. The release handler. */
const char *esi_behaviour_name_of(const void *function);

#endif
