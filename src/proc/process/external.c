/* external.c - es_term_to_binary() and es_binary_to_term(). */
#include <engset/external.h>

#include "base/alloc.h"
#include "proc/mailbox/message.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"
#include "term/compress.h"
#include "term/copy.h"
#include "term/decode.h"
#include "term/encode.h"
#include "term/external.h"
#include "term/tag.h"

enum { FEW_BYTES = 2048, COMPRESSED_HEAD = 6 };

/* ---- to bytes ---- */

/* Encodes a term into shared memory, which the caller owns. ES_EINVAL, ES_ENOMEM, ES_ELIMIT. */
static es_err encode_shared(es_term term, struct esi_shared **out, size_t *size)
{
    struct esi_encoder encoder;
    uint64_t length;
    es_err error = esi_encode_measure(term, NULL, &length);
    if (error != ES_OK)
        return error;
    struct esi_shared *shared = esi_shared_new(1 + length);
    if (!shared)
        return ES_ENOMEM;
    esi_shared_bytes(shared)[0] = ESI_EXTERNAL_VERSION;
    esi_encode_start(&encoder, term);
    int64_t written = esi_encode_some(&encoder, esi_shared_bytes(shared) + 1, length);
    esi_encode_end(&encoder);
    if (written < 0) {
        esi_shared_unref(shared);
        return (es_err)written;
    }
    *out = shared;
    *size = 1 + length;
    return ES_OK;
}

/* Replaces encoded bytes by compressed ones, if these are fewer. */
static void compress(struct esi_shared **shared, size_t *size)
{
    const uint8_t *bytes = esi_shared_bytes(*shared);
    size_t length = *size - 1, room = *size - COMPRESSED_HEAD - 1;
    if (*size <= COMPRESSED_HEAD + 1 || length > UINT32_MAX)
        return;
    struct esi_shared *small = esi_shared_new(*size);
    if (!small)
        return;
    uint8_t *to = esi_shared_bytes(small);
    const uint8_t head[COMPRESSED_HEAD] = {ESI_EXTERNAL_VERSION,    ESI_EXT_COMPRESSED,
                                           (uint8_t)(length >> 24), (uint8_t)(length >> 16),
                                           (uint8_t)(length >> 8),  (uint8_t)length};
    memcpy(to, head, sizeof head);
    if (!esi_compress(bytes + 1, length, to + sizeof head, &room)) {
        esi_shared_unref(small);
        return;
    }
    esi_shared_unref(*shared);
    *shared = small;
    *size = sizeof head + room;
}

static es_err keep_shared(struct esi_process *self, es_term term, unsigned flags, es_term *out)
{
    struct esi_shared *shared = NULL;
    size_t size = 0;
    es_err error = encode_shared(term, &shared, &size);
    if (error != ES_OK)
        return error;
    if (flags & ES_COMPRESSED)
        compress(&shared, &size);
    esi_shared_seal(shared);
    uint64_t words[ESI_SHARED_WORDS];
    struct esi_offheap *chain = NULL;
    es_term binary = esi_shared_box(words, shared, esi_shared_bytes(shared), 8 * (uint64_t)size, &chain);
    error = esi_keep_begin(self, binary, out);
    esi_offheap_release(chain);
    if (error == ES_OK)
        esi_keep_finish(self, *out);
    return error;
}

es_term esi_term_to_binary(es_term term, unsigned flags)
{
    struct esi_process *self = esi_enter();
    struct esi_encoder encoder;
    uint8_t few[FEW_BYTES];
    es_term binary = es_none();
    size_t words;
    few[0] = ESI_EXTERNAL_VERSION;
    esi_encode_start(&encoder, term);
    int64_t size = esi_encode_some(&encoder, few + 1, sizeof few - 1);
    esi_encode_end(&encoder);
    es_err error;
    if (size == FEW_BYTES - 1 || (size > 0 && flags & ES_COMPRESSED))
        error = keep_shared(self, term, flags, &binary);
    else
        error =
            size < 0 ? (es_err)size : esi_keep_as(self, es_lend(es_bytes(few, 1 + (size_t)size)), &binary);
    if (error == ES_EINVAL)
        error = esi_term_measure(term, &words); /* does not return if the term's memory is freed */
    if (error != ES_OK)
        esi_no_term(self, "term_to_binary", error);
    if (self) {
        esi_charge(self, 1 + (int)(size / 64));
        esi_leave();
    }
    return binary;
}

/* ---- to a term ---- */

/* Decodes into a block of the calling process. */
static es_err decode_own(struct esi_process *self, struct esi_decoder *decoder, const uint8_t *bytes,
                         size_t words, es_term *out)
{
    es_term term = es_none();
    struct esi_message *block = esi_message_new(words * sizeof(uint64_t));
    if (!block)
        return ES_ENOMEM;
    es_err error = esi_decode(decoder, bytes, block->words, &block->offheap, &term);
    esi_message_count_binaries(block);
    if (error != ES_OK || esi_term_is_word(term)) {
        esi_message_free(block);
    } else {
        block->term = term;
        block->tag = esi_term_tag(term);
        esi_memory_hang(self, block);
        esi_memory_end_if_doomed(self);
    }
    if (error == ES_OK)
        *out = term;
    return error;
}

/* The same in a thread that is not a process. */
static es_err decode_outside(struct esi_decoder *decoder, const uint8_t *bytes, size_t words, es_term *out)
{
    es_term term = es_none();
    struct esi_offheap *chain = NULL;
    uint64_t *memory = esi_alloc(words * sizeof *memory);
    if (!memory)
        return ES_ENOMEM;
    es_err error = esi_decode(decoder, bytes, memory, &chain, &term);
    if (error == ES_OK)
        error = esi_keep_outside(term, out);
    esi_offheap_release(chain);
    esi_free(memory);
    return error;
}

/* Decodes the term at `bytes`, which has no version byte. `*length`: its bytes. With `length` NULL
 * the term must have exactly `size` bytes. */
static es_err decode_plain(struct esi_process *self, const uint8_t *bytes, size_t size, unsigned flags,
                           size_t *length, es_term *out)
{
    struct esi_decoder decoder = {.new_atoms = flags & ES_NEW_ATOMS ? UINT32_MAX : 0};
    size_t used, words;
    es_err error = esi_decode_measure(&decoder, bytes, size, &used, &words);
    if (error != ES_OK)
        return error;
    if (length)
        *length = used;
    else if (used != size)
        return ES_EINVAL;
    return self ? decode_own(self, &decoder, bytes, words, out) : decode_outside(&decoder, bytes, words, out);
}

/* Decodes a term that begins with its size and a zlib stream. */
static es_err decode_compressed(struct esi_process *self, const uint8_t *bytes, size_t size, unsigned flags,
                                size_t *length, es_term *out)
{
    if (size < sizeof(uint32_t))
        return ES_EINVAL;
    size_t stream = size - sizeof(uint32_t),
           inner = (size_t)bytes[0] << 24 | (size_t)bytes[1] << 16 | (size_t)bytes[2] << 8 | bytes[3];
    if (inner > esi_uncompressed_max(stream))
        return ES_EINVAL;
    uint8_t *plain = esi_alloc(inner);
    if (!plain)
        return ES_ENOMEM;
    es_err error = esi_uncompress(bytes + sizeof(uint32_t), &stream, plain, inner);
    if (error == ES_OK)
        error = decode_plain(self, plain, inner, flags, NULL, out);
    esi_free(plain);
    *length = sizeof(uint32_t) + stream;
    return error;
}

static const char *why_not(es_err error, bool is_compressed, unsigned flags)
{
    if (is_compressed && !(flags & ES_COMPRESSED))
        return "the term is compressed: set ES_COMPRESSED if its source is trusted";
    switch (error) {
    case ES_EINVAL:
        return "these bytes are not a term in Erlang's external format";
    case ES_ENOTFOUND:
        return "the term has an atom that does not exist: create it, or set ES_NEW_ATOMS";
    case ES_EOS:
        return "the term is compressed, and libz.so.1 cannot be loaded: install zlib";
    default:
        return es_strerror(error);
    }
}

int64_t es_binary_to_term(const void *bytes, size_t size, unsigned flags, es_term *out)
{
    struct esi_process *self = esi_enter();
    const uint8_t *at = bytes;
    size_t length = 0;
    es_err error = ES_EINVAL;
    bool is_compressed = size > 1 && at[1] == ESI_EXT_COMPRESSED;
    if (size < 2 || at[0] != ESI_EXTERNAL_VERSION || (is_compressed && !(flags & ES_COMPRESSED)))
        error = ES_EINVAL;
    else if (is_compressed)
        error = decode_compressed(self, at + 2, size - 2, flags, &length, out);
    else
        error = decode_plain(self, at + 1, size - 1, flags, &length, out);
    if (error != ES_OK)
        esi_fail(self, error, "%s", why_not(error, is_compressed, flags));
    if (self) {
        esi_charge(self, 1 + (int)(length / 64));
        esi_leave();
    }
    return error != ES_OK ? (int64_t)error : (int64_t)length + 1 + is_compressed;
}
