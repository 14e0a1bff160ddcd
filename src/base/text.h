/* base/text.h - builds a line in a buffer of fixed size, also in a signal handler.
 *
 * All functions are async-signal-safe and allocate nothing. Text that does not fit is cut, and `cut` is set.
 * The result is always a string that ends in 0. Not for text that must grow. */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct esi_text {
    char *bytes;   /* the caller's buffer; holds `length` characters and a 0 */
    size_t size;   /* of the buffer, at least 1 */
    size_t length; /* without the 0 */
    bool cut;      /* text did not fit; nothing is appended after that */
};

/* Makes an empty text in `bytes[size]`, size >= 1. The caller still owns the buffer. */
void esi_text_init(struct esi_text *text, char *bytes, size_t size);

/* Append a string; `length` bytes unchanged; one character; a number in decimal; a number in decimal with
 * leading zeros up to `width`; a number in lower-case hexadecimal without a prefix. Strings are cut at the
 * end of the buffer. Numbers are appended completely or not at all. */
void esi_text_str(struct esi_text *text, const char *string);
void esi_text_strn(struct esi_text *text, const char *bytes, size_t length);
void esi_text_char(struct esi_text *text, char c);
void esi_text_u64(struct esi_text *text, uint64_t value);
void esi_text_i64(struct esi_text *text, int64_t value);
void esi_text_padded(struct esi_text *text, uint64_t value, unsigned width);
void esi_text_hex(struct esi_text *text, uint64_t value);

/* Appends untrusted bytes, escaped for a JSON string by base/escape.h. The text is cut only between characters. */
void esi_text_escaped(struct esi_text *text, const char *bytes, size_t length);

/* As esi_text_escaped(), for a terminal or a log that people read: quotes and backslashes stay unchanged. */
void esi_text_printable(struct esi_text *text, const char *bytes, size_t length);

#endif
