/* upgrade/release/attempts_io.h - the file `attempts` in the release directory.
 *
 * A reset by a hardware watchdog leaves no trace. So, as a bootloader does, the node counts an attempt before it
 * begins, and clears the count when it has ended. A count that cannot be written decides nothing. Each change reads
 * the file again, since two OS processes share it during a restart. A simulated world keeps the counts in memory.
 *
 * Call from: the release handler, before it the process that opens the release, and any thread after the last process. */
#ifndef UPGRADE_RELEASE_ATTEMPTS_IO_H
#define UPGRADE_RELEASE_ATTEMPTS_IO_H

#include "upgrade/release/attempts.h"

/* A release opens. */
void esi_attempts_open(void);

/* False: the file exists, but cannot be read. */
bool esi_attempts_load(struct esi_attempts *out);

/* Returns one number, or 0. */
int64_t esi_attempts_read(enum esi_attempt_kind kind, const char *version);

/* Change one number. False: the file cannot be written. The first such failure is logged. */
bool esi_attempts_add(enum esi_attempt_kind kind, const char *version, int64_t difference);
bool esi_attempts_forget(enum esi_attempt_kind kind, const char *version);

#endif
