/* tests/fuzz/handshake_fuzz.c - the handshake between two nodes takes any messages, reads no byte behind
 * them, and keeps what it promises.
 *
 * Input: one byte that chooses the role and the answers, then messages, each with its length in one byte. */
#include <stdlib.h>
#include <string.h>
#include "cluster/conn/handshake.h"

static void check(const struct esi_handshake *h)
{
    if (h->out_size > sizeof h->out || !memchr(h->peer_name, 0, sizeof h->peer_name) ||
        (h->state == ESI_HANDSHAKE_FAILED) != (h->error != NULL) ||
        (h->state == ESI_HANDSHAKE_DONE && !esi_node_name_is_valid(h->peer_name, strlen(h->peer_name))))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct esi_handshake h = {.local_name = "a@127.0.0.1", .cookie = "monster", .local_flags = ESI_NODE_OURS};
    if (size == 0)
        return 0;
    uint8_t choice = *data++;
    size--;
    h.local_challenge = choice & 1 ? 359049644 : 1842611686; /* those of the recorded messages in the seeds */
    h.wanted = choice & 1 ? "b@127.0.0.1" : NULL;
    esi_handshake_begin(&h);
    for (check(&h); size > 0; check(&h)) {
        size_t length = *data++;
        size--;
        length = length < size ? length : size;
        uint8_t *message = malloc(length); /* its end is the end of a block: a read behind it is found */
        memcpy(message, data, length);
        esi_handshake_take(&h, message, length);
        free(message);
        if (h.state == ESI_HANDSHAKE_ASKS)
            esi_handshake_admit(&h, (enum esi_handshake_status)((choice >> 1) % 5));
        data += length;
        size -= length;
    }
    return 0;
}
