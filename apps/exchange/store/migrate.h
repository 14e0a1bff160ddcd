/* exchange/migrate.h - turns the dialogs of the store's format 1 into calls.
 *
 * Format 1 has an entry for each dialog that is up. Its words are: a number of the call, the direction, the second of
 * the answer, the telephone's address, the last CSeq, the target, From, To, and the routes.
 *
 *     dialog 4711@10.0.0.7 = 9f3c in 1797634800 10.0.0.7:5060 2 sip:anna@10.0.0.7 <sip:bob@x>;tag=1 <sip:anna@x>;tag=2 %
 */
#ifndef EXCHANGE_MIGRATE_H
#define EXCHANGE_MIGRATE_H

#include <stdbool.h>

/* Whether the entry is a dialog, and no OS process before this one still carries it. */
bool migrate_is_needed_for(const char *name);

/* Replaces all such entries of the store. Process only. */
void migrate_dialogs(void);

#endif
