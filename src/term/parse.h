/* term/parse.h - converts Erlang text to a term.
 *
 * It reads the terms of a shell or a configuration file: numbers, also 16#ff, 1_000 and $a; atoms; "strings"
 * as lists; binaries <<1, 2:8, "text"/utf8, 5:3>>; lists, tuples, maps; fun m:f/1; comments; and an optional
 * full stop at the end. It does not read expressions, variables, and pids, for which Erlang has no text that
 * it reads back. */
#ifndef TERM_PARSE_H
#define TERM_PARSE_H

#include <engset/term.h>
#include "base/text.h"

struct esi_offheap;

enum { ESI_PARSE_DEPTH_MAX = 10000, ESI_SETTINGS_DIGITS_MAX = 10000, ESI_SETTINGS_BYTES_MAX = 16 << 20 };

struct esi_parse_result {
    es_term term;    /* on ES_OK; it is in `words` */
    uint64_t *words; /* one block, or NULL if the term needs none */
    size_t word_count;
    struct esi_offheap *offheap;
    size_t line, column; /* place of the error, from 1; columns are characters */
    size_t offset;       /* the same in bytes, from 0 */
    const char *code;    /* "E0701" */
    char expected[96];   /* "expected ',' or '}' after atom" */
};

/* Reads the term in `text`. On ES_OK the caller owns `*out` until esi_parse_free(). Otherwise `*out`
 * describes the error:
 *   ES_ESYNTAX  the text is not a term (E0701)
 *   ES_ELIMIT   nested too deeply (E0702), or an atom is too long or exceeds the limit of atoms (E0703)
 *   ES_ENOMEM   (E0704)
 *
 * Any thread. */
ES_CHECKED es_err esi_parse(const char *text, size_t length, struct esi_parse_result *out);

/* As esi_parse(), for settings that a user has typed:
 *   - Text in a binary is UTF-8 also without /utf8. An escape such as \xff is still one byte there.
 *   - A carriage return ends a comment.
 *   - A text of only blanks and comments gives es_none().
 *   - ES_ELIMIT (E0705): an integer has more than ESI_SETTINGS_DIGITS_MAX digits, or all binaries together
 *     have more than ESI_SETTINGS_BYTES_MAX. */
ES_CHECKED es_err esi_parse_settings(const char *text, size_t length, struct esi_parse_result *out);

/* As esi_parse_settings(), for a file. It also reads the strings of OTP 27: adjacent ones, triple quotes and sigils.
 * On ES_OK, `out->line` is that of the first ${NAME} in quotes, or 0. */
ES_CHECKED es_err esi_parse_config(const char *text, size_t length, struct esi_parse_result *out);

/* Frees the term. After a failed parse the call is optional. */
void esi_parse_free(struct esi_parse_result *result);

/* Appends the error in readable form: "error[E0701]: term, column 14: expected ...", the line, and a caret
 * below the place. `text` is the text that was parsed. */
void esi_parse_explain(struct esi_text *out, const struct esi_parse_result *result, const char *text,
                       size_t length);

#endif
