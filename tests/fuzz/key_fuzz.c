/* key_fuzz.c - any bytes of a store are no key, or they are the one encoding of their key. */
#include <engset/memory.h>
#include <stdlib.h>
#include <string.h>
#include "entity/key.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t again[ESI_KEY_BYTES_MAX];
    const es_term key = esi_entity_key_decode(es_bytes(data, size));
    if (es_is_none(key))
        return 0;
    if (esi_entity_key_encode(key, again) != (int64_t)size || memcmp(again, data, size) != 0)
        abort();
    es_drop(key);
    return 0;
}
