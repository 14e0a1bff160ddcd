/* listener/batch.h - holds the output of messages back, so that a burst of them shares a write: .batches_output.
 *
 * A broadcast takes several time slices, so each subscriber runs before its next message arrives, and an empty mailbox
 * does not show that a burst is over. An idle scheduler does (proc/schedule/when_idle.h). The connection rests until
 * then, handles the messages that have accumulated, and sends after the last of them. Any other send ends the
 * hold earlier, and so does a callback that is about to wait. */
#ifndef LISTENER_BATCH_H
#define LISTENER_BATCH_H

#include "listener/transfer.h"

/* Begins or continues to hold the output of `c`. False: it must be sent now. Call from: the connection, outside
 * the runtime. */
bool esi_batch_hold(struct esi_connection *c, bool is_after_call);

/* Keeps the end of a hold away from the callbacks of a change of version. It may drop other notifications
 * too, so the connection must get a turn afterwards. Call from: the same. */
void esi_batch_cancel_wakeup(struct esi_connection *c);

#endif
