/* base/log_tap.h - shows the events of the log to one more reader, beside their destination. */
#ifndef BASE_LOG_TAP_H
#define BASE_LOG_TAP_H

#include "base/log.h"

/* Called in the thread that logs, for each event that the level lets through. NULL: none. */
typedef void esi_log_tap(const struct esi_log_event *event);
void esi_log_set_tap(esi_log_tap *tap);

#endif
