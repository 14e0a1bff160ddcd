/* http/burst.h - passes the short writes of a handler to its connection, without a message or a wait for each.
 *
 * The first write of a burst goes into new memory, which the handler sends to the connection immediately. Further
 * writes are appended until the connection handles that message, and so closes the burst. Thus they share a chunk and a
 * system call, but none depends on the handler to be sent: it may wait, block, compute or crash next.
 *
 * A burst may begin only for a short time after the connection has confirmed its output, and all bursts until the next
 * confirmation share a limit. Any other write is a call. That gives back-pressure, and reports a client that has
 * gone. So in a slow stream each write is confirmed.
 *
 *   at the same time        add    close
 *   add (the handler)       no     yes
 *   close (the connection)  yes    no
 *
 * I1  The bytes below the published size never change. The connection reads no others.
 * I2  The size of a closed burst never changes. A write that finds it closed goes into the next one. */
#ifndef HTTP_BURST_H
#define HTTP_BURST_H

#include "http/exchange.h"

/* The handler's side. All zero: no write may join a burst. */
struct esi_http_bursts {
    struct esi_http_burst *newest; /* NULL: none since the last confirmation */
    es_term handle;                /* keeps it */
    size_t size, capacity;         /* of its bytes */
    size_t credit_bytes;           /* what may still be written before the next confirmation */
    int64_t end_ns;                /* of the time in which a burst may begin */
};

/* The connection has confirmed that the socket has taken all output. */
void esi_http_bursts_restart(struct esi_http_bursts *bursts);

/* Adds `bytes`, which are not empty. False: the caller must write them by a call. */
bool esi_http_bursts_add(struct esi_http_bursts *bursts, const struct esi_http_start *start, es_bin bytes);

/* Closes the burst of the command {burst, Handle}, and returns its bytes, which live as long as that message. */
es_bin esi_http_burst_close(es_bin handle);

#endif
