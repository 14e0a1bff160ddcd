/* supervise/predecessor.h - tells whether a child that has exited may still hold what its successor needs.
 *
 * A zombie (proc/process/borrowers.h) has exited, but its destructors have yet to run. So it may hold a lock file or
 * a database. The same goes for a supervisor that has left a zombie behind. Call from: a supervisor. */
#ifndef SUPERVISE_PREDECESSOR_H
#define SUPERVISE_PREDECESSOR_H

#include <engset/term.h>

/* Records the zombies that `child`, which has just exited, leaves behind. Without memory they are not awaited. */
void esi_predecessor_note(es_pid child);

/* The same for a process whose start has failed. Its zombies count as those of `child`. False: it has left none. */
bool esi_predecessor_note_failed(es_pid failed, es_pid child);

/* Has `child` left a zombie that is not gone, within the last 30 s? */
bool esi_predecessor_is_pending(es_pid child);

#endif
