/* proc/mailbox/quarantine.h - keeps freed messages for a while before their memory is used again.
 *
 * It is on with ES_POISON=1 in the environment, and in a debug build. A freed message is overwritten. If a
 * process kept a term of it without es_keep(), the next use of the term detects this (term/stale.h) and does
 * not read the data of another message. */
#ifndef PROC_MAILBOX_QUARANTINE_H
#define PROC_MAILBOX_QUARANTINE_H

#include <stdbool.h>

struct esi_message;

/* Is the quarantine on? Set from the environment when the library is loaded, and never changed. */
extern bool esi_quarantine_is_on;

/* Decides that. `wish` is the value of ES_POISON, or NULL; 0 turns the quarantine off in a debug build, too. */
bool esi_quarantine_is_wanted(const char *wish, bool is_debug_build);

/* Takes a freed block. Any thread. */
void esi_quarantine_put(struct esi_message *block);

/* Frees all blocks. The node stops, and its pool is freed next. */
void esi_quarantine_empty(void);

#endif
