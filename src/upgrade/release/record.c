/* record.c - keeps the lists of good and refused versions, and parses the files `record`, `starts` and
 * `crashes`. */
#include "upgrade/release/record.h"
#include "base/assert.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LINE_BYTES = ESI_VERSION_BYTES + ESI_REFUSAL_BYTES + 16, LOOP_CRASHES = 3, LOOP_S = 600 };

static const char first_line[] = "engset-release 1", blanks[] = " \t";

const char *esi_record_good(const struct esi_record *record, int back)
{
    return back < record->good_count ? record->good[record->good_count - 1 - back] : NULL;
}

const char *esi_record_refusal(const struct esi_record *record, const char *version)
{
    for (int i = 0; i < record->refused_count; i++)
        if (strcmp(record->refused[i].version, version) == 0)
            return record->refused[i].reason;
    return NULL;
}

static void record_remove(void *list, size_t entry_bytes, int *count, int at)
{
    esi_assert(at < *count);
    char *entry = (char *)list + (size_t)at * entry_bytes;
    memmove(entry, entry + entry_bytes, (size_t)(--*count - at) * entry_bytes);
}

void esi_record_forget(struct esi_record *record, const char *version)
{
    char name[ESI_VERSION_BYTES]; /* `version` may point into a list */
    snprintf(name, sizeof name, "%s", version);
    for (int i = record->good_count; i-- > 0;)
        if (strcmp(record->good[i], name) == 0)
            record_remove(record->good, sizeof *record->good, &record->good_count, i);
    for (int i = record->refused_count; i-- > 0;)
        if (strcmp(record->refused[i].version, name) == 0)
            record_remove(record->refused, sizeof *record->refused, &record->refused_count, i);
}

void esi_record_promote(struct esi_record *record, const char *version)
{
    char name[ESI_VERSION_BYTES] = "";
    snprintf(name, sizeof name, "%s", version);
    esi_record_forget(record, name);
    if (record->good_count == ESI_GOOD_MAX)
        record_remove(record->good, sizeof *record->good, &record->good_count, 0);
    memcpy(record->good[record->good_count++], name, sizeof name);
}

void esi_record_refuse(struct esi_record *record, const char *version, const char *reason)
{
    struct esi_refusal refusal = {"", ""};
    snprintf(refusal.version, sizeof refusal.version, "%s", version);
    snprintf(refusal.reason, sizeof refusal.reason, "%s", reason);
    for (char *c = refusal.reason; *c; c++)
        if ((unsigned char)*c < ' ')
            *c = ' ';
    esi_record_forget(record, refusal.version);
    if (record->refused_count == ESI_REFUSED_MAX)
        record_remove(record->refused, sizeof *record->refused, &record->refused_count, 0);
    record->refused[record->refused_count++] = refusal;
}

/* ---- the text ---- */

/* Copies the line at `*at` without the space at its end, and moves `*at` past it. False: it is too long, or
 * has a zero byte. */
static bool record_line(const char *text, size_t size, size_t *at, char line[static LINE_BYTES])
{
    const char *start = text + *at, *end = memchr(start, '\n', size - *at);
    size_t length = end ? (size_t)(end - start) : size - *at;
    *at += length + 1;
    while (length > 0 && isspace((unsigned char)start[length - 1]))
        length--;
    if (length >= LINE_BYTES || memchr(start, '\0', length))
        return false;
    memcpy(line, start, length);
    line[length] = '\0';
    return true;
}

/* Ends the first word of `text`, and returns the rest. */
static char *record_split(char *text)
{
    char *rest = text + strcspn(text, blanks);
    if (*rest)
        *rest++ = '\0';
    return rest + strspn(rest, blanks);
}

static bool record_take(struct esi_record *record, char *line)
{
    line += strspn(line, blanks);
    char *version = record_split(line), *rest = record_split(version);
    bool is_good = strcmp(line, "good") == 0 && !*rest;
    if (!esi_version_name_is_valid(version) || (!is_good && strcmp(line, "refused") != 0))
        return false;
    if (is_good)
        esi_record_promote(record, version);
    else
        esi_record_refuse(record, version, rest);
    return true;
}

/* Reports what is wrong with the line at `text`. An editor may not show the offending byte. */
static es_err record_bad_line(const char *text, size_t size, int number)
{
    for (size_t i = 0; i < size && text[i] != '\n'; i++) {
        const unsigned char byte = (unsigned char)text[i];
        const bool ends_line = byte == '\r' && i + 1 < size && text[i + 1] == '\n';
        if ((byte < ' ' || byte > '~') && byte != '\t' && !ends_line)
            return es_fail(ES_ESYNTAX, "line %d has the byte 0x%02x: write ASCII text with line feeds",
                           number, byte);
    }
    if (number == 1)
        return es_fail(ES_ESYNTAX, "line 1 is not \"%s\"", first_line);
    return es_fail(ES_ESYNTAX, "line %d is neither \"good VERSION\" nor \"refused VERSION CAUSE\"", number);
}

/* Returns the size of the byte order mark. */
static size_t record_mark_bytes(const char *text, size_t size)
{
    return size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

es_err esi_record_parse(const char *text, size_t size, struct esi_record *out)
{
    char line[LINE_BYTES];
    size_t at = record_mark_bytes(text, size), start = at;
    out->good_count = out->refused_count = 0;
    if (at == size || !record_line(text, size, &at, line) || strcmp(line, first_line) != 0)
        return record_bad_line(text + start, size - start, 1);
    for (int number = 2; at < size; number++) {
        start = at;
        if (!record_line(text, size, &at, line) || (*line && !record_take(out, line)))
            return record_bad_line(text + start, size - start, number);
    }
    return ES_OK;
}

size_t esi_record_print(const struct esi_record *record, char out[static ESI_RECORD_BYTES])
{
    size_t length = (size_t)snprintf(out, ESI_RECORD_BYTES, "%s\n", first_line);
    for (int i = 0; i < record->good_count; i++)
        length += (size_t)snprintf(out + length, ESI_RECORD_BYTES - length, "good %s\n", record->good[i]);
    for (int i = 0; i < record->refused_count; i++)
        length += (size_t)snprintf(out + length, ESI_RECORD_BYTES - length, "refused %s %s\n",
                                   record->refused[i].version, record->refused[i].reason);
    esi_assert(length < ESI_RECORD_BYTES);
    return length;
}

es_err esi_record_parse_starts(const char *text, size_t size, char *out, size_t capacity)
{
    char line[LINE_BYTES];
    es_err error = ES_OK;
    size_t at = record_mark_bytes(text, size), length = 0;
    *out = '\0';
    if (at == size || !record_line(text, size, &at, line) || strcmp(line, ESI_STARTS_FORMAT) != 0)
        return es_fail(ES_ESYNTAX, "line 1 is not \"%s\": the file is ignored", ESI_STARTS_FORMAT);
    for (int number = 2; at < size && length + LINE_BYTES < capacity; number++) {
        *line = '\0';
        if (record_line(text, size, &at, line) && !*line)
            continue;
        char *version = line + strspn(line, blanks), *hash = record_split(version);
        if (esi_version_name_is_valid(version) && *hash && !*record_split(hash))
            length += (size_t)snprintf(out + length, capacity - length, "%s %s\n", version, hash);
        else if (error == ES_OK)
            error = es_fail(ES_ESYNTAX, "line %d is not \"VERSION HASH\", and is ignored", number);
    }
    return error;
}

/* ---- crashes of the node ---- */

bool esi_record_was_good(const struct esi_record *record, const char *version)
{
    for (int i = 0; i < record->good_count; i++)
        if (strcmp(record->good[i], version) == 0)
            return true;
    return false;
}

bool esi_record_check_crashes(struct esi_record *record, const char *text, size_t size, int64_t now_s)
{
    char line[LINE_BYTES];
    bool has_refused = false;
    int recent = 0;
    for (size_t at = 0; at < size && record->good_count > 0;) {
        if (!record_line(text, size, &at, line))
            continue;
        const char *seconds = record_split(line);
        if (!*seconds || !esi_version_name_is_valid(line) || esi_record_refusal(record, line))
            continue;
        if (strcmp(line, esi_record_good(record, 0)) == 0) {
            const int64_t time_s = strtoll(seconds, NULL, 10);
            recent += time_s >= now_s - LOOP_S && time_s <= now_s; /* the clock may be behind */
        } else if (!esi_record_was_good(record, line)) {
            esi_record_refuse(record, line, "the node has crashed during its trial");
            has_refused = true;
        }
    }
    if (recent < LOOP_CRASHES || record->good_count < 2)
        return has_refused;
    esi_record_refuse(record, esi_record_good(record, 0),
                      "the node has crashed with it three times within ten minutes");
    return true;
}
