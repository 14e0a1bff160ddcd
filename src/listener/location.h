/* listener/location.h - says where a process is that has exceeded its time limit. */
#ifndef LISTENER_LOCATION_H
#define LISTENER_LOCATION_H

#include <engset/term.h>

enum { ESI_LOCATION_BYTES = 512 };

struct esi_location {
    char text[ESI_LOCATION_BYTES]; /* the end of a log entry: "; it was in f (a.c:1), called by g (b.c:2)" */
    char function[64];             /* "f" */
};

/* This is slow, so after ten calls in one second the strings are empty. Call from: another process, outside the
 * runtime. */
ES_API void esi_location_find(es_pid pid, struct esi_location *out);

#endif
