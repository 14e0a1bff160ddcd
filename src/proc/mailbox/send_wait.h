/* proc/mailbox/send_wait.h - es_send_wait() for other files of the runtime. */
#ifndef PROC_MAILBOX_SEND_WAIT_H
#define PROC_MAILBOX_SEND_WAIT_H

#include "proc/process/process.h"

enum { ESI_REDUCTIONS_A_SEND_WAIT = 2 };

/* es_send_wait() to a local process. It does not yield once the message is queued; the caller charges the
 * reductions. The process itself, in the runtime. */
es_err esi_send_wait_local(struct esi_process *self, es_term to, es_term message, int64_t timeout_ms);

/* Does `p` wait for free space in the mailbox of `receiver`, and until when? On behalf of `p`. */
bool esi_send_waits_for(struct esi_process *p, uint64_t receiver, uint64_t *deadline_ns);

#endif
