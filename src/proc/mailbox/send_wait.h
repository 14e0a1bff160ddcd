/* proc/mailbox/send_wait.h - distinguishes a wait in es_send_wait() from a call. */
#ifndef PROC_MAILBOX_SEND_WAIT_H
#define PROC_MAILBOX_SEND_WAIT_H

#include "proc/process/process.h"

/* Does `p` wait for free space in the mailbox of `receiver`, and until when? On behalf of `p`. */
bool esi_send_waits_for(struct esi_process *p, uint64_t receiver, uint64_t *deadline_ns);

#endif
