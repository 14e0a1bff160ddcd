/* proc/mailbox/skip.h - lets a receive for one reply begin at that reply, however long the mailbox is. The
 * functions are in mailbox.c. */
#ifndef PROC_MAILBOX_SKIP_H
#define PROC_MAILBOX_SKIP_H

#include "proc/mailbox/mailbox.h"

/* The next receive matches nothing but {Reply, _}, {[_|Reply], _} and {_, Monitor, _, _, _}, where the
 * references have these ids. Returns the number of messages that it has read. All calls together read each
 * message once. */
int64_t esi_mailbox_skip_prepare(struct esi_mailbox *mailbox, uint64_t reply, uint64_t monitor);

/* Moves the cursor of that receive to the first message that can match. `reference` is the id in its last
 * clause. Has no effect for other receives. The mailbox has an index. */
void esi_mailbox_skip(struct esi_mailbox *mailbox, struct esi_mailbox_cursor *cursor, uint64_t reference);

#endif
