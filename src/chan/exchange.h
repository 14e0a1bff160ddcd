/* chan/exchange.h - one step of an exchange, under the lock of the channel. */
#ifndef CHAN_EXCHANGE_H
#define CHAN_EXCHANGE_H

#include "chan/chan.h"

/* Sends or receives without a wait. ES_EBUSY: there is no partner, and the buffer is full or empty.
 * ES_ECLOSED. A partner that waited is put into `*woken`, if that is NULL; the caller wakes it by
 * esi_wake_sleeper() when it has released the lock. */
es_err esi_exchange_send(struct esi_chan *chan, const void *value, struct esi_process **woken);
es_err esi_exchange_recv(struct esi_chan *chan, void *value, struct esi_process **woken);

/* Closes an end. Processes that wait there, or for it, go on with ES_ECLOSED. */
void esi_exchange_close(struct esi_chan *chan, int end);

/* All processes that wait at `end` go on with `error`. */
void esi_exchange_release(struct esi_chan *chan, int end, es_err error);

/* As esi_exchange_close(), for an end that no process has any more. */
void esi_exchange_abandon(struct esi_chan *chan, int end);

#endif
