/* exchange/word.h - texts of strangers as words of a line.
 *
 * What telephones say goes into files whose lines are words with a blank between them. A word holds no blank
 * and no control character: each byte that is not printable ASCII, and '%', is written as %XX. The empty text
 * is written as "%". */
#ifndef EXCHANGE_WORD_H
#define EXCHANGE_WORD_H

#include <stdbool.h>
#include <stddef.h>
#include "sip.h"

/* A text that grows in the caller's memory. `is_full`: something did not fit, and nothing was added since. */
struct line {
    char *bytes;
    size_t room, length; /* room: with the closing zero */
    bool is_full;
};

/* Adds `text` as a word, after a blank unless the line is empty. */
void line_add_word(struct line *line, const char *text);
void line_add_bytes(struct line *line, const char *bytes, size_t length);

/* Adds what printf() makes of `format`, as it is. */
void line_add(struct line *line, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reads the next word of `*at` into `out` and moves `*at` behind it. False: no word is left, or it is
 * malformed or too long. */
bool word_read(const char **at, char *out, size_t room);

/* As word_read(), for a whole decimal number that is not negative. */
bool word_read_number(const char **at, long long *out);

/* As word_read(), for bytes that may be zero. */
bool word_read_bytes(const char **at, char *out, size_t room, size_t *out_length);

/* As word_read(), for "10.0.0.7:5060". */
bool word_read_address(const char **at, struct sip_address *out);

/* Reads the second word of `name`. False also if the first one is not `kind`. */
bool word_read_name(const char *name, const char *kind, char *out, size_t room);

#endif
