/* observe/query/log_history.h - keeps the last events of the log, from the start of a node that is not
 * simulated. Events are numbered from 0. Any thread outside the runtime. */
#ifndef OBSERVE_QUERY_LOG_HISTORY_H
#define OBSERVE_QUERY_LOG_HISTORY_H

#include "base/log.h"

enum { ESI_LOG_KEPT_TEXT_BYTES = 4096 };

struct esi_kept_event {
    int64_t time_ms; /* since 1970 */
    int level;
    char pid[ESI_LOG_WHO_BYTES], name[ESI_LOG_WHO_BYTES];
    char text[ESI_LOG_KEPT_TEXT_BYTES]; /* only a report has several lines */
};

/* Returns the number of the next event, and writes that of the oldest one that is kept to `*oldest`. */
int64_t esi_log_history_span(int64_t *oldest);

/* False: the event is not kept. */
bool esi_log_history_read(int64_t number, struct esi_kept_event *out);

#endif
