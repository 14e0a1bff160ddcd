/* listener/location.h - says where a process is that has exceeded its time limit. */
#ifndef LISTENER_LOCATION_H
#define LISTENER_LOCATION_H

#include <engset/term.h>

enum { ESI_LOCATION_BYTES = 512 };

/* Writes the end of a log entry: "; it was in f (a.c:1), called by g (b.c:2)". This is slow, so after ten calls in one
 * second the string is empty. Call from: another process, outside the runtime. */
void esi_location_print(es_pid pid, char out[static ESI_LOCATION_BYTES]);

#endif
