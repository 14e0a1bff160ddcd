/* base/escape.h - writes untrusted bytes as the characters of a JSON string. Pure; any thread. Async-signal-safe.
 *
 * Quotes, backslashes and the characters that esi_character_is_unsafe() names become \", \\, \n or \u001b. A byte
 * that is not valid UTF-8 becomes \ufffd. */
#ifndef BASE_ESCAPE_H
#define BASE_ESCAPE_H

#include <string.h>
#include "base/character.h"
#include "base/utf8.h"

/* One character. */
struct esi_escape {
    char bytes[6]; /* what stands for it */
    uint8_t size;
    uint8_t input_size; /* at least 1 */
};

/* Counts the bytes of the first characters that stand for themselves. */
static inline size_t esi_escape_count_plain(const char *bytes, size_t size)
{
    static const bool is_plain_ascii[UINT8_MAX + 1] = {
        [' ' ... '"' - 1] = true, ['"' + 1 ... '\\' - 1] = true, ['\\' + 1 ... '~'] = true};
    size_t count = 0;
    while (count < size) {
        const uint8_t first = (uint8_t)bytes[count];
        if (is_plain_ascii[first]) {
            count++;
            continue;
        }
        if (first < 0x80)
            break;
        uint32_t character;
        const unsigned character_size = esi_utf8_decode(bytes + count, size - count, &character);
        if (character_size == 0 || esi_character_is_unsafe(character))
            break;
        count += character_size;
    }
    return count;
}

/* Escapes the first character of `bytes[size]`, size >= 1. */
static inline struct esi_escape esi_escape_first(const char *bytes, size_t size)
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const char *found = memchr(special, bytes[0], sizeof special - 1);
    if (found)
        return (struct esi_escape){{'\\', letters[found - special]}, .size = 2, .input_size = 1};

    uint32_t character = 0xfffd;
    const uint8_t valid_size = (uint8_t)esi_utf8_decode(bytes, size, &character);
    if (valid_size > 0 && !esi_character_is_unsafe(character)) {
        struct esi_escape same = {.size = valid_size, .input_size = valid_size};
        memcpy(same.bytes, bytes, valid_size);
        return same;
    }

    /* All unsafe characters are below 65536. */
    struct esi_escape escape = {{'\\', 'u'}, .size = 6, .input_size = valid_size ?: 1};
    for (int i = 0; i < 4; i++)
        escape.bytes[2 + i] = "0123456789abcdef"[character >> (12 - 4 * i) & 15];
    return escape;
}

#endif
