/* base/log_dates.h - decides whether the lines of a text log begin with a date. Any thread. */
#ifndef BASE_LOG_DATES_H
#define BASE_LOG_DATES_H

#include <stdbool.h>

/* Does the descriptor lead to the journal, as `stream`, the value of JOURNAL_STREAM ("DEVICE:INODE"), states? */
bool esi_journal_is_behind(int descriptor, const char *stream);

/* ES_LOG=text and ES_LOG=dated decide. Otherwise a log has dates, unless it goes to a terminal, or to the
 * journal, which adds its own. Preserves errno. */
bool esi_log_has_dates(int descriptor);

#endif
