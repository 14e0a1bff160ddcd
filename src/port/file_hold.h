/* port/file_hold.h - keeps a file open for the calls that wait for it, when the program closes its descriptor.
 *
 * In Linux a blocked call has the file, not its number: after shutdown() and close() it returns, and it never reads
 * from the next file with that number. A call that is tried again has only the number. So the thread that closes it
 * first makes a duplicate, with which the waiting calls go on. That thread may be in a signal handler, and takes no
 * lock.
 *
 *   at the same time            open, close   begin, end   move
 *   open, close (a process)     yes           yes          yes
 *   move (any thread)           yes           yes          yes
 *
 * I1  A call uses the number only between begin() and end().
 * I2  begin() counts the call and then reads the number; move() writes the number and then waits until no call is
 *     counted. All accesses are seq_cst, so no call uses the old number after move().
 * I3  Whoever takes the hold out of the descriptor's record may use it. If that is move(), the last call frees it
 *     only after move() is done.
 *
 * Model: models/file_hold.pml. */
#ifndef PORT_FILE_HOLD_H
#define PORT_FILE_HOLD_H

#include "proc/process/process.h"

struct esi_descriptor;
struct esi_file_user;

/* These four: the process itself, in the runtime. Its end closes the user, too. NULL: no memory. */
struct esi_file_user *esi_file_user_open(struct esi_process *self, struct esi_descriptor *d);
void esi_file_user_close(struct esi_process *self, struct esi_file_user *user);

/* Returns the number that the file has now; -1: it is closed. The process must not wait before end(), which has no
 * effect without a begin(). */
int esi_file_use_begin(struct esi_file_user *user);
void esi_file_use_end(struct esi_file_user *user);

/* The number of `d` is about to be closed. Unless it `keeps_file`, the calls fail with EBADF. Async-signal-safe; a
 * process must not be killed meanwhile. */
void esi_file_hold_move(struct esi_descriptor *d, bool keeps_file);

#endif
