/* proc/mailbox/quarantine.h - keeps freed messages for a while before their memory is used again.
 *
 * It is on with ES_POISON=1 in the environment, in a debug build and in a guarded one. A freed message is
 * overwritten. If a process kept a term of it without es_keep(), the next use of the term detects this
 * (term/stale.h) and does not read the data of another message. */
#ifndef PROC_MAILBOX_QUARANTINE_H
#define PROC_MAILBOX_QUARANTINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct esi_message;

/* Is the quarantine on? Set from the environment when the library is loaded, and never changed. */
extern bool esi_quarantine_is_on;

/* Decides that. `wish` is the value of ES_POISON, or NULL; 0 turns the quarantine off in a debug build, too. */
bool esi_quarantine_is_wanted(const char *wish, bool is_debug_build);

/* Returns a zeroed block for es_new() with pages of its own (trap.h). NULL: take a usual one. */
struct esi_message *esi_quarantine_new(size_t payload_bytes);

/* Returns a copy that is sent in place of `block`, which es_give() has taken at `place`. NULL: `block` is sent. */
struct esi_message *esi_quarantine_give(struct esi_message *block, uintptr_t place);

/* Takes a freed block. Any thread. */
void esi_quarantine_put(struct esi_message *block);

/* The same after a handler of `process` has returned: no call of the program is on the stack, so none is searched for. */
void esi_quarantine_put_handled(struct esi_message *block, uint64_t process);

/* Frees all blocks. The node stops, and its pool is freed next. */
void esi_quarantine_empty(void);

#endif
