/* transport.c - encrypts the connections of a listener: see listener/tls_transport.h. */
#include "listener/tls_transport.h"
#include "tls/connection.h"
#include "tls/context.h"
#include "tls/expiry.h"

static int64_t transport_decrypt(es_tls *tls, void *buffer, size_t size, esi_tls_source *source,
                                 void *context)
{
    if (tls->is_ended || tls->broken != ES_OK)
        return tls->broken;
    if (tls->wants_input) {
        const int64_t count =
            source(context, tls->in.bytes, tls->in.size); /* the handshake has allocated it */
        if (count <= 0)
            return count == 0 ? ES_ETRUNCATED : count;
        tls->in.start = 0;
        tls->in.end = (size_t)count;
        tls->wants_input = false;
    }
    return esi_tls_do(tls, esi_tls_step_read, buffer, size);
}

static bool transport_has_input(const es_tls *tls)
{
    return !tls->wants_input;
}

static bool transport_encrypt(es_tls *tls, es_bin bytes)
{
    for (size_t done = 0; done < bytes.size;) {
        const int64_t count =
            esi_tls_do(tls, esi_tls_step_write, (void *)(uintptr_t)(bytes.data + done), bytes.size - done);
        if (count <= 0)
            return false;
        done += (size_t)count;
    }
    return true;
}

static void transport_end(es_tls *tls)
{
    if (tls->broken == ES_OK)
        esi_tls_do(tls, esi_tls_step_end, NULL, 0);
}

static es_bin transport_take_output(es_tls *tls)
{
    struct esi_tls_buffer *out = &tls->out;
    const es_bin bytes = es_bytes(out->bytes ? out->bytes + out->start : NULL, out->end - out->start);
    out->start = out->end = 0;
    return bytes;
}

const struct esi_tls_transport *es_tls_transport(void)
{
    static const struct esi_tls_transport transport = {.context = es_tls_server_context,
                                                       .renew = esi_tls_context_renew,
                                                       .accept = es_tls_accept,
                                                       .decrypt = transport_decrypt,
                                                       .has_input = transport_has_input,
                                                       .encrypt = transport_encrypt,
                                                       .end = transport_end,
                                                       .take_output = transport_take_output,
                                                       .read_times = esi_tls_times_of_context};
    return &transport;
}
