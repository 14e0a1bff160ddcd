/* chan/send_recv.h - sends or receives one value, and waits for a partner. */
#ifndef CHAN_SEND_RECV_H
#define CHAN_SEND_RECV_H

#include "chan/chan.h"

struct esi_transfer {
    struct esi_chan *chan;
    uint16_t generation; /* of the channel that is meant */
    int end;             /* ESI_CHAN_OUT: sends */
    uintptr_t call_site; /* in the program */
    /* The value has a payload, which is loaded already; or the caller unloads it. */
    bool has_payload;
    bool is_boxed; /* boxed_value.h */
    /* What the received value owns. */
    struct esi_payload payload;
};

/* ES_OK, ES_ECLOSED, ES_ETIMEOUT, ES_ENOMEM; ES_EINVAL: the values of this channel have another kind of
 * payload. A deadline of 0: does not wait. A process that uses an end on which another one waits ends with
 * not_owner. May not return, as esi_wait(). On behalf of `self`, in the runtime. */
es_err esi_transfer(struct esi_process *self, struct esi_transfer *t, void *value, uint64_t deadline_ns);

#endif
