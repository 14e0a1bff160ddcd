/* base/base64.h - the encoding of RFC 4648, section 4. Pure; any thread. */
#ifndef BASE_BASE64_H
#define BASE_BASE64_H

#include <stddef.h>
#include <stdint.h>

#define ESI_BASE64_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

/* Each 3 bytes become 4 digits of 6 bits. The last group is padded. */
static inline size_t esi_base64_size(size_t size)
{
    return (size + 2) / 3 * 4;
}

static inline void esi_base64_encode_group(const uint8_t bytes[3], char out[4])
{
    const uint32_t bits = (uint32_t)bytes[0] << 16 | (uint32_t)bytes[1] << 8 | bytes[2];
    out[0] = ESI_BASE64_DIGITS[bits >> 18];
    out[1] = ESI_BASE64_DIGITS[bits >> 12 & 63];
    out[2] = ESI_BASE64_DIGITS[bits >> 6 & 63];
    out[3] = ESI_BASE64_DIGITS[bits & 63];
}

/* Writes esi_base64_size(size) characters, without a zero byte. */
static inline void esi_base64_encode(const uint8_t *bytes, size_t size, char *out)
{
    for (; size >= 3; size -= 3) {
        esi_base64_encode_group(bytes, out);
        bytes += 3;
        out += 4;
    }
    if (size == 0)
        return;
    const uint8_t last[3] = {bytes[0], size == 2 ? bytes[1] : 0, 0};
    esi_base64_encode_group(last, out);
    out[3] = '=';
    if (size == 1)
        out[2] = '=';
}

#endif
