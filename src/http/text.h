/* http/text.h - the small texts of HTTP: headers, lists, percent-encoding, dates, errors. All functions are pure. */
#ifndef HTTP_TEXT_H
#define HTTP_TEXT_H

#include <engset/term.h>
#include <string.h>

static inline es_bin esi_http_text(const char *text)
{
    return es_bytes(text, strlen(text));
}

/* Is `text` exactly that word? */
static inline bool esi_http_equals(es_bin text, const char *word)
{
    return text.size == strlen(word) && memcmp(text.data, word, strlen(word)) == 0;
}

/* Are the first `text.size` bytes of `word` those of `text`, whatever their case? */
bool esi_http_begins(const char *word, es_bin text);

/* Is `text` that word, whatever its case? Inline, since the length of a constant word decides most calls. */
static inline bool esi_http_is(es_bin text, const char *word)
{
    return text.size == strlen(word) && esi_http_begins(word, text);
}

bool esi_http_is_token(es_bin text);
bool esi_http_is_utf8(es_bin text);

/* Returns what stands before the first `separator`, or all. `*rest` becomes what follows it. */
static inline es_bin esi_http_split(es_bin *rest, char separator)
{
    const es_bin all = *rest;
    const uint8_t *found = all.size ? memchr(all.data, separator, all.size) : NULL;
    const size_t size = found ? (size_t)(found - all.data) : all.size;
    const size_t taken = found ? size + 1 : size;
    *rest = es_bytes(all.data + taken, all.size - taken);
    return es_bytes(all.data, size);
}

/* Removes spaces, tabs and CR from both ends. */
es_bin esi_http_trim(es_bin text);

/* Takes the next header from `*lines`, the lines behind a request line. False: there is none. */
bool esi_http_next_header(es_bin *lines, es_bin *name, es_bin *value);

/* Takes the headers from `*lines` up to the next one with that name. False: there is none. */
bool esi_http_find_header(es_bin *lines, es_bin name, es_bin *value);

/* Has the list, with commas between its elements, that word? */
bool esi_http_list_has(es_bin list, const char *word);

/* Takes the next byte from `*text`, which is not empty: %41 gives 'A'. A % without two digits is itself. */
char esi_http_decode_next(es_bin *text);

/* Writes `text` decoded, with `plus` for each +, and a zero byte: at most text.size + 1 bytes. */
void esi_http_decode(es_bin text, char plus, char *out);

/* Would decoding give a zero byte? */
bool esi_http_has_zero(es_bin text);

/* Finds `name` in a query or a form. `*value` is not decoded. */
bool esi_http_find_pair(es_bin pairs, const char *name, es_bin *value);

/* Finds `name` in the value of a header Cookie. `*value` is without quotes, and not decoded. */
bool esi_http_find_cookie(es_bin cookies, const char *name, es_bin *value);

/* Takes the digits at the start of `*text`. Returns their value, at most INT64_MAX; -1: there are none. */
int64_t esi_http_take_number(es_bin *text);

/* Writes a time as in "Sun, 06 Nov 1994 08:49:37 GMT". */
enum { ESI_HTTP_DATE_BYTES = 32 };
void esi_http_date_print(int64_t time_s, char out[static ESI_HTTP_DATE_BYTES]);

/* Reads that form, and the two obsolete ones of RFC 9110, section 5.6.7. False: `text` has another. */
bool esi_http_date_parse(es_bin text, int64_t *time_s);

/* Writes the body of an error with a zero byte, and returns its type. `text` has less than ESI_HTTP_ERROR_BYTES. */
enum { ESI_HTTP_ERROR_BYTES = 501, ESI_HTTP_ERROR_BODY_BYTES = 6 * ESI_HTTP_ERROR_BYTES + 16 };
const char *esi_http_error_body(const char *text, bool is_json, char out[static ESI_HTTP_ERROR_BODY_BYTES]);

#endif
