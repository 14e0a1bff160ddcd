/* chan/alt_fd.h - descriptors for which a process waits by es_alt. */
#ifndef CHAN_ALT_FD_H
#define CHAN_ALT_FD_H

#include "chan/waiter.h"

/* The guard number `index` is chosen when `fd` is ready for `wanted` (ESI_POLL_IN or ESI_POLL_OUT). Errors
 * as for esi_fd_wait(). */
ES_CHECKED es_err esi_alt_fd_add(struct esi_chan_waiter *waiter, int fd, uint32_t wanted, int index);

/* Ends all watches of the process. */
void esi_alt_fd_end(struct esi_chan_waiter *waiter);

#endif
