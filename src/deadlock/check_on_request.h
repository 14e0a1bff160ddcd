/* deadlock/check_on_request.h - explains in the log why a simulated world does not end. Call between two
 * turns. */
#ifndef DEADLOCK_CHECK_ON_REQUEST_H
#define DEADLOCK_CHECK_ON_REQUEST_H

/* Logs the proved and the suspected cycles, and each waiting process. After a proved cycle it lists only the
 * processes whose partner is not certain. */
void esi_deadlock_log_waits(void);

#endif
