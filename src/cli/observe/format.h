/* cli/observe/format.h - reads the fields of a reply, and formats figures for people. */
#ifndef CLI_OBSERVE_FORMAT_H
#define CLI_OBSERVE_FORMAT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* An absent or null field reads as 0, `fallback` or false. */
long long esi_field_int(const json_t *object, const char *key);
const char *esi_field_text(const json_t *object, const char *key, const char *fallback);
bool esi_field_is_true(const json_t *object, const char *key);

/* A short text in UTF-8, returned by value: `f(esi_format_bytes(n).text)` is valid until f() returns. It is not
 * yet safe for a terminal: see print.h. */
struct esi_phrase {
    char text[1280];
};

struct esi_phrase esi_format(const char *format, ...) __attribute__((format(printf, 1, 2)));
struct esi_phrase esi_format_count(long long count);                  /* 12,345; 1.2M */
struct esi_phrase esi_format_noun(long long count, const char *noun); /* 1 crash; 2 crashes */
struct esi_phrase esi_format_bytes(long long bytes);                  /* 1.5 MiB */
struct esi_phrase esi_format_duration(long long duration_ms);         /* 20ms; 3m07s */
struct esi_phrase esi_format_time(long long unix_ms);                 /* 03:12:45; Dec 24 03:12:45 */
struct esi_phrase esi_format_frame(const json_t *frame);              /* parse at src/sip.c:41 */
struct esi_phrase esi_format_process(const json_t *process);          /* router <0.7.0> */

#endif
