/* base/text.c - appends text to a buffer of fixed size. */
#include <string.h>
#include "base/assert.h"
#include "base/escape.h"
#include "base/text.h"

void esi_text_init(struct esi_text *text, char *bytes, size_t size)
{
    esi_assert(size >= 1);
    *text = (struct esi_text){.bytes = bytes, .size = size};
    bytes[0] = '\0';
}

/* Appends all bytes, or none if they do not fit. False: the text was cut. */
static bool append_whole(struct esi_text *text, const char *bytes, size_t length)
{
    if (text->cut || length > text->size - 1 - text->length) {
        text->cut = true;
        return false;
    }
    memcpy(text->bytes + text->length, bytes, length);
    text->length += length;
    text->bytes[text->length] = '\0';
    return true;
}

/* Fills the buffer from `bytes`, which are too many. */
static __attribute__((noinline)) void append_cut(struct esi_text *text, const char *bytes)
{
    append_whole(text, bytes, esi_character_boundary(bytes, text->size - 1 - text->length));
    text->cut = true;
}

/* With memcpy() last it needs no frame. */
void esi_text_strn(struct esi_text *text, const char *bytes, size_t length)
{
    if (text->cut)
        return;
    if (length >= text->size - text->length) {
        append_cut(text, bytes);
        return;
    }
    char *end = text->bytes + text->length;
    text->length += length;
    end[length] = '\0';
    memcpy(end, bytes, length);
}

void esi_text_str(struct esi_text *text, const char *string)
{
    esi_text_strn(text, string, strlen(string));
}

void esi_text_char(struct esi_text *text, char c)
{
    append_whole(text, &c, 1);
}

/* Digits of `value` with leading zeros up to `width`, at most 64 characters in all, after a sign if there is
 * one. It is inline because a constant base needs no division. */
static inline __attribute__((always_inline)) void
append_number(struct esi_text *text, uint64_t value, unsigned base, unsigned width, const char *sign)
{
    char digits[65];
    unsigned at = sizeof digits;
    if (width > 64)
        width = 64;
    do {
        digits[--at] = "0123456789abcdef"[value % base];
        value /= base;
    } while (value || sizeof digits - at < width);
    if (*sign)
        digits[--at] = *sign;
    append_whole(text, digits + at, sizeof digits - at);
}

void esi_text_u64(struct esi_text *text, uint64_t value)
{
    append_number(text, value, 10, 1, "");
}

void esi_text_i64(struct esi_text *text, int64_t value)
{
    if (value < 0)
        append_number(text, 0 - (uint64_t)value, 10, 1, "-");
    else
        append_number(text, (uint64_t)value, 10, 1, "");
}

void esi_text_padded(struct esi_text *text, uint64_t value, unsigned width)
{
    append_number(text, value, 10, width, "");
}

void esi_text_hex(struct esi_text *text, uint64_t value)
{
    append_number(text, value, 16, 1, "");
}

static void append_escaped(struct esi_text *text, const char *bytes, size_t length, bool is_quoted)
{
    while (length > 0 && !text->cut) {
        const size_t plain = esi_escape_count_plain(bytes, length);
        esi_text_strn(text, bytes, plain);
        if (plain == length)
            return;
        bytes += plain;
        length -= plain;
        const struct esi_escape escape = esi_escape_first(bytes, length);
        if (!is_quoted && (*bytes == '"' || *bytes == '\\'))
            append_whole(text, bytes, 1);
        else
            append_whole(text, escape.bytes, escape.size);
        bytes += escape.input_size;
        length -= escape.input_size;
    }
}

void esi_text_escaped(struct esi_text *text, const char *bytes, size_t length)
{
    append_escaped(text, bytes, length, true);
}

void esi_text_printable(struct esi_text *text, const char *bytes, size_t length)
{
    append_escaped(text, bytes, length, false);
}
