/* key.c - encodes and decodes the keys of entities, and computes their hashes. */
#include "entity/key.h"

#include <engset/build.h>
#include <engset/memory.h>
#include <string.h>
#include "base/fnv.h"

enum { INTEGER_BYTES = 8, LENGTH_BYTES = 2 };

struct encoder {
    uint8_t *bytes;
    size_t size;
};

static es_err key_put_bytes(struct encoder *e, const void *data, size_t size)
{
    if (size > ESI_KEY_BYTES_MAX - e->size)
        return es_fail(ES_EINVAL, "the key has more than %d bytes: use a digest of it", ESI_KEY_BYTES_MAX);
    if (size > 0)
        memcpy(e->bytes + e->size, data, size);
    e->size += size;
    return ES_OK;
}

/* A length that does not fit into its bytes is that of a key which is too large. */
static inline es_err key_put_head(struct encoder *e, char tag, uint64_t value, size_t value_bytes)
{
    uint8_t head[1 + INTEGER_BYTES] = {(uint8_t)tag};
    for (size_t i = value_bytes; i > 0; i--) {
        head[i] = (uint8_t)value;
        value >>= 8;
    }
    return key_put_bytes(e, head, 1 + value_bytes);
}

static es_err key_put_text(struct encoder *e, char tag, const void *data, size_t size)
{
    const es_err error = key_put_head(e, tag, size, LENGTH_BYTES);
    return error == ES_OK ? key_put_bytes(e, data, size) : error;
}

static __attribute__((noinline)) es_err key_refuse(es_term part)
{
    char text[64] = "a pattern";
    es_print(text, sizeof text, part);
    return es_fail(ES_EINVAL,
                   "%s cannot be in a key: use integers of 64 bits, atoms, binaries, tuples and lists", text);
}

static es_err key_put(struct encoder *e, es_term key, int depth)
{
    int64_t integer;
    uint64_t large;
    es_atom atom;
    es_bin binary;
    if (es_get_int64(key, &integer))
        return key_put_head(e, 'i', (uint64_t)integer, INTEGER_BYTES);
    if (es_get_uint64(key, &large))
        return key_put_head(e, 'u', large, INTEGER_BYTES);
    if (es_get_atom(key, &atom))
        return key_put_text(e, 'a', es_atom_text(atom), es_atom_length(atom));
    if (es_get_bin(key, &binary))
        return key_put_text(e, 'b', binary.data, binary.size);
    if (depth == ESI_KEY_DEPTH_MAX)
        return es_fail(ES_EINVAL, "the key has more than %d levels of tuples and lists", ESI_KEY_DEPTH_MAX);

    if (es_is_tuple(key)) {
        es_err error = key_put_head(e, 't', es_tuple_size(key), LENGTH_BYTES);
        for (size_t i = 0; error == ES_OK && i < es_tuple_size(key); i++)
            error = key_put(e, es_tuple_get(key, i), depth + 1);
        return error;
    }
    const int64_t length = es_is_list(key) ? es_list_length(key) : -1;
    if (length < 0)
        return key_refuse(key);
    es_err error = key_put_head(e, 'l', (uint64_t)length, LENGTH_BYTES);
    for (es_term head; error == ES_OK && es_get_cons(key, &head, &key);)
        error = key_put(e, head, depth + 1);
    return error;
}

int64_t esi_entity_key_encode(es_term key, uint8_t bytes[ESI_KEY_BYTES_MAX])
{
    struct encoder e = {.bytes = bytes};
    const es_err error = key_put(&e, key, 0);
    return error == ES_OK ? (int64_t)e.size : error;
}

static bool key_take(es_bin *rest, size_t size, es_bin *out)
{
    if (size > rest->size)
        return false;
    *out = es_bytes(rest->data, size);
    *rest = es_bytes(rest->data + size, rest->size - size);
    return true;
}

static bool key_take_number(es_bin *rest, size_t size, uint64_t *out)
{
    es_bin bytes;
    if (!key_take(rest, size, &bytes))
        return false;
    *out = 0;
    for (size_t i = 0; i < size; i++)
        *out = *out << 8 | bytes.data[i];
    return true;
}

static bool key_build_text(es_builder *builder, uint64_t tag, es_bin text)
{
    es_atom atom;
    if (tag == 'b')
        es_build(builder, text);
    else if (es_atom_make((const char *)text.data, text.size, &atom) == ES_OK)
        es_build(builder, atom);
    else
        return false;
    return true;
}

static bool key_build(es_builder *builder, es_bin *rest, int depth)
{
    uint64_t tag, value;
    es_bin text;
    if (!key_take_number(rest, 1, &tag))
        return false;
    if (!key_take_number(rest, tag == 'i' || tag == 'u' ? INTEGER_BYTES : LENGTH_BYTES, &value))
        return false;
    if (tag == 'a' || tag == 'b')
        return key_take(rest, value, &text) && key_build_text(builder, tag, text);
    if (tag == 'i' || (tag == 'u' && value > INT64_MAX)) {
        es_build(builder, tag == 'i' ? ES_T((int64_t)value) : ES_T(value));
        return true;
    }
    if ((tag != 't' && tag != 'l') || depth == ESI_KEY_DEPTH_MAX)
        return false;
    if (tag == 't')
        es_build_tuple(builder);
    else
        es_build_list(builder);
    for (; value > 0; value--)
        if (!key_build(builder, rest, depth + 1))
            return false;
    es_build_end(builder);
    return true;
}

es_term esi_entity_key_decode(es_bin bytes)
{
    es_builder *builder = es_builder_new();
    if (bytes.size <= ESI_KEY_BYTES_MAX && key_build(builder, &bytes, 0) && bytes.size == 0)
        return es_builder_finish(builder);
    es_builder_free(builder);
    return es_none();
}

/* The low bits of FNV-1a depend only on the low bits of the bytes, so SplitMix64's finalizer follows. */
uint64_t esi_entity_key_hash(es_bin key)
{
    uint64_t hash = esi_fnv(key.data, key.size);
    hash = (hash ^ hash >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    hash = (hash ^ hash >> 27) * UINT64_C(0x94d049bb133111eb);
    return hash ^ hash >> 31;
}
