/* observe/query/crashes.h - writes the location of a crash into a reply. */
#ifndef OBSERVE_QUERY_CRASHES_H
#define OBSERVE_QUERY_CRASHES_H

#include "observe/query.h"
#include "proc/fault/crash_history.h"

/* Writes a frame, or null. */
void esi_put_crash_location(struct esi_query *q, const char *key, const struct esi_crash *crash);

#endif
