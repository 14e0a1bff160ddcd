/* entity/key.h - the encoding of an entity's key, and its shard. Stored rows depend on both, so they never
 * change: docs/clusters/stores.md. Any thread. */
#ifndef ENTITY_KEY_H
#define ENTITY_KEY_H

#include <engset/term.h>

enum { ESI_KEY_BYTES_MAX = 1024, ESI_KEY_DEPTH_MAX = 16 };

/* Writes the encoding to `bytes`, and returns its size. ES_EINVAL, with a detail: `key` is no key, or too large. */
int64_t esi_entity_key_encode(es_term key, uint8_t bytes[ESI_KEY_BYTES_MAX]);

/* Returns the key of an encoding, which the caller owns until es_drop(). None: the bytes are no key, or there is no
 * atom for a part. */
es_term esi_entity_key_decode(es_bin bytes);

/* The hash of an encoded key. Its remainder by the number of shards is the key's shard. */
uint64_t esi_entity_key_hash(es_bin key);

#endif
