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

/* Writes esi_base64_size(size) characters, without a zero byte. */
static inline void esi_base64_encode(const uint8_t *bytes, size_t size, char *out)
{
    for (size_t at = 0; at < size; at += 3) {
        uint32_t bits = 0;
        for (size_t i = 0; i < 3; i++)
            bits = bits << 8 | (at + i < size ? bytes[at + i] : 0);
        for (size_t i = 0; i < 4; i++)
            *out++ = at + i <= size ? ESI_BASE64_DIGITS[bits >> (18 - 6 * i) & 63] : '=';
    }
}

#endif
