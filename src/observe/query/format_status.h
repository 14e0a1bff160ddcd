/* observe/query/format_status.h - asks a behaviour for its state, from a thread outside the runtime. */
#ifndef OBSERVE_QUERY_FORMAT_STATUS_H
#define OBSERVE_QUERY_FORMAT_STATUS_H

#include "observe/query.h"

/* Writes the answer to sys:get_state as text; null if none comes within a second. */
void esi_put_formatted_state(struct esi_query *query, const char *key, es_pid pid);

#endif
