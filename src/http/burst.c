/* burst.c - the memory in which a handler appends writes until its connection takes them: burst.h. */
#include "http/burst.h"

#include <stdatomic.h>
#include <sys/param.h>
#include "listener/handler_control.h"
#include "proc/node/status.h"

enum {
    WINDOW_NS = ESI_HTTP_NS_PER_MS,
    /* No multiple of 4 KiB. The connection's buffer often follows a burst in memory, and AMD's processors copy several
     * times slower between almost equal offsets in a page. */
    CREDIT_BYTES = 62 << 10,
    FRAMING_BYTES = 64,    /* at least those of a chunk and a TLS record */
    FIRST_BYTES = 2 << 10, /* most bursts are small, and a guarded build quarantines their whole memory */
};
_Static_assert(CREDIT_BYTES + ESI_HTTP_PIECE_BYTES + 1024 <= ESI_HTTP_QUEUED_BYTES_MIN,
               "a write by a call may find all bursts unsent");

static const size_t CLOSED = SIZE_MAX;

struct esi_http_burst {
    _Atomic size_t size; /* or CLOSED */
    uint8_t bytes[];
};

static void bursts_drop_newest(struct esi_http_bursts *b)
{
    if (b->newest)
        es_drop(b->handle);
    b->newest = NULL;
}

void esi_http_bursts_restart(struct esi_http_bursts *b)
{
    bursts_drop_newest(b);
    b->credit_bytes =
        esi_node_is_driven() ? 0 : CREDIT_BYTES; /* its connection cannot run beside the handler */
    b->end_ns = es_now_ns() + WINDOW_NS;
}

/* Takes effect at the exchange. release: pairs with esi_http_burst_close(). A failure reads no other data. */
static bool bursts_append(struct esi_http_bursts *b, es_bin bytes)
{
    if (!b->newest || bytes.size > b->capacity - b->size)
        return false;
    size_t expected = b->size;
    memcpy(b->newest->bytes + b->size, bytes.data, bytes.size);
    b->size += bytes.size;
    return atomic_compare_exchange_strong_explicit(&b->newest->size, &expected, b->size, memory_order_release,
                                                   memory_order_relaxed);
}

/* False: it is too late, there is no memory, or the connection has not got the message. */
static __attribute__((noinline)) bool bursts_begin(struct esi_http_bursts *b,
                                                   const struct esi_http_start *start, es_bin bytes)
{
    if (es_now_ns() >= b->end_ns)
        return false;
    b->capacity = b->newest ? b->credit_bytes : MAX(bytes.size, (size_t)FIRST_BYTES);
    bursts_drop_newest(b);
    b->newest = esi_handler_share(sizeof *b->newest + b->capacity, &b->handle);
    if (!b->newest)
        return false;
    memcpy(b->newest->bytes, bytes.data, bytes.size);
    b->size = bytes.size;
    atomic_init(&b->newest->size, b->size);
    b->credit_bytes -= FRAMING_BYTES;
    return es_send(start->connection, ES_TUPLE(http_tag, start->serial, ES_TUPLE(burst, b->handle))) == ES_OK;
}

bool esi_http_bursts_add(struct esi_http_bursts *b, const struct esi_http_start *start, es_bin bytes)
{
    assert(bytes.size > 0);
    if (b->credit_bytes < FRAMING_BYTES || bytes.size > b->credit_bytes - FRAMING_BYTES)
        return false;
    if (esi_pid_has_ended(start->connection)) /* it will never close the burst */
        return false;
    if (!bursts_append(b, bytes) && !bursts_begin(b, start, bytes))
        return false;
    b->credit_bytes -= bytes.size;
    return true;
}

/* acquire: pairs with bursts_append(). */
es_bin esi_http_burst_close(es_bin handle)
{
    struct esi_http_burst *shared = esi_handler_shared(handle);
    const size_t size = atomic_exchange_explicit(&shared->size, CLOSED, memory_order_acquire);
    assert(size != CLOSED);
    return es_bytes(shared->bytes, size);
}
