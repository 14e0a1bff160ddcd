/* frame.c - reads and writes the frames of WebSocket, and computes the response to its key. */
#include "http/frame.h"

#include <string.h>
#include <endian.h>
#include "base/base64.h"

enum { FINAL = 0x80, RESERVED = 0x70, MASKED = 0x80, MASK_BYTES = 4, LENGTH_16 = 126, LENGTH_64 = 127 };

/* Returns how many bytes follow the first two, for a payload of that size. */
static size_t frame_length_bytes(uint64_t payload_bytes)
{
    if (payload_bytes < LENGTH_16)
        return 0;
    return payload_bytes <= UINT16_MAX ? 2 : 8;
}

static bool frame_is_allowed(const struct esi_http_frame *frame, uint64_t length, bool is_continued)
{
    if (frame->opcode >= ESI_FRAME_CLOSE)
        return frame->opcode <= ESI_FRAME_PONG && frame->is_final && length <= ESI_FRAME_CONTROL_MAX;
    return frame->opcode <= ESI_FRAME_BINARY && (frame->opcode == ESI_FRAME_CONTINUATION) == is_continued;
}

struct esi_http_frame esi_http_frame_parse(es_bin input, bool is_continued, size_t capacity)
{
    if (input.size < 2)
        return (struct esi_http_frame){0};
    struct esi_http_frame frame = {.opcode = input.data[0] & 0x0f, .is_final = input.data[0] & FINAL};
    uint64_t length = input.data[1] & ~MASKED;
    if ((input.data[0] & RESERVED) || !(input.data[1] & MASKED) ||
        !frame_is_allowed(&frame, length, is_continued))
        return (struct esi_http_frame){.error = ESI_CLOSE_PROTOCOL};
    size_t length_bytes = 0;
    if (length >= LENGTH_16) {
        length_bytes = length == LENGTH_16 ? 2 : 8;
        length = 0;
    }
    if (input.size < 2 + length_bytes)
        return frame;
    for (size_t i = 0; i < length_bytes; i++)
        length = length << 8 | input.data[2 + i];
    if (length_bytes != frame_length_bytes(length) || length > INT64_MAX)
        return (struct esi_http_frame){.error = ESI_CLOSE_PROTOCOL};
    if (frame.opcode < ESI_FRAME_CLOSE && length > capacity)
        return (struct esi_http_frame){.error = ESI_CLOSE_TOO_BIG};
    frame.header_bytes = 2 + length_bytes + MASK_BYTES;
    frame.payload_bytes = length;
    return frame;
}

es_bin esi_http_frame_unmask(const struct esi_http_frame *frame, uint8_t *bytes)
{
    uint8_t *payload = bytes + frame->header_bytes;
    const uint8_t *mask = payload - MASK_BYTES;
    uint32_t half;
    memcpy(&half, mask, sizeof half);
    const uint64_t wide_mask = (uint64_t)half << 32 | half;
    size_t i = 0;
    for (uint64_t word; i + sizeof word <= frame->payload_bytes; i += sizeof word) {
        memcpy(&word, payload + i, sizeof word);
        word ^= wide_mask;
        memcpy(payload + i, &word, sizeof word);
    }
    for (; i < frame->payload_bytes; i++)
        payload[i] ^= mask[i % MASK_BYTES];
    return es_bytes(payload, frame->payload_bytes);
}

size_t esi_http_frame_header(enum esi_http_opcode opcode, size_t payload_bytes,
                             uint8_t out[static ESI_FRAME_HEADER_MAX])
{
    const size_t length_bytes = frame_length_bytes(payload_bytes);
    out[0] = (uint8_t)(FINAL | opcode);
    out[1] = (uint8_t)payload_bytes;
    if (length_bytes > 0)
        out[1] = length_bytes == 2 ? LENGTH_16 : LENGTH_64;
    for (size_t i = 0; i < length_bytes; i++)
        out[2 + i] = (uint8_t)(payload_bytes >> 8 * (length_bytes - 1 - i));
    return 2 + length_bytes;
}

bool esi_http_close_code_is_valid(int code)
{
    return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) || (code >= 3000 && code <= 4999);
}

/* ---- the handshake. SHA-1 only shows that the server knows WebSocket: it protects nothing ---- */

static uint32_t sha1_rotate(uint32_t word, int bits)
{
    return word << bits | word >> (32 - bits);
}

/* FIPS 180-4, section 6.1.2. */
static void sha1_block(uint32_t hash[static 5], const uint8_t block[static 64])
{
    static const uint32_t constants[] = {0x5a827999, 0x6ed9eba1, 0x8f1bbcdc, 0xca62c1d6};
    uint32_t w[80] = {0}, v[5];
    for (size_t i = 0; i < 64; i++)
        w[i / 4] = w[i / 4] << 8 | block[i];
    for (size_t t = 16; t < 80; t++)
        w[t] = sha1_rotate(w[t - 3] ^ w[t - 8] ^ w[t - 14] ^ w[t - 16], 1);
    memcpy(v, hash, sizeof v);
    for (size_t t = 0; t < 80; t++) {
        const uint32_t b = v[1], c = v[2], d = v[3];
        const uint32_t functions[] = {(b & c) | (~b & d), b ^ c ^ d, (b & c) | (b & d) | (c & d), b ^ c ^ d};
        const uint32_t first = sha1_rotate(v[0], 5) + functions[t / 20] + v[4] + constants[t / 20] + w[t];
        memcpy(v, (uint32_t[]){first, v[0], sha1_rotate(b, 30), c, d}, sizeof v);
    }
    for (size_t i = 0; i < 5; i++)
        hash[i] += v[i];
}

bool esi_http_accept_key(const char *key, char out[static ESI_HTTP_ACCEPT_BYTES])
{
    static const char suffix[] =
        "258EAFA5-E914-47DA-95CA-C5AB0DC85B11\x80"; /* with the first byte of the padding */
    enum { KEY_BYTES = 24, HASHED_BITS = 8 * (KEY_BYTES + 36) };
    if (strspn(key, ESI_BASE64_DIGITS) != KEY_BYTES - 2 || strcmp(key + KEY_BYTES - 2, "==") != 0)
        return false;
    uint8_t blocks[128] = {[126] = HASHED_BITS >> 8, [127] = HASHED_BITS & 0xff};
    uint32_t hash[5] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
    memcpy(mempcpy(blocks, key, KEY_BYTES), suffix, sizeof suffix);
    sha1_block(hash, blocks);
    sha1_block(hash, blocks + 64);
    for (size_t i = 0; i < 5; i++)
        hash[i] = htobe32(hash[i]);
    esi_base64_encode((const uint8_t *)hash, sizeof hash, out);
    out[esi_base64_size(sizeof hash)] = '\0';
    return true;
}
