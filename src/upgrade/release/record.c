/* record.c - keeps the lists of good and refused versions, and parses the files `record`, `starts` and
 * `crashes`. */
#include "upgrade/release/record.h"
#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "upgrade/release/lines.h"

enum { LINE_BYTES = ESI_VERSION_BYTES + ESI_REFUSAL_BYTES + 16 };

static const char first_line[] = "engset-release 1";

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

static bool record_take(struct esi_record *record, char *line)
{
    line += strspn(line, ESI_LINE_BLANKS);
    char *version = esi_line_split(line), *rest = esi_line_split(version);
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

es_err esi_record_parse(const char *text, size_t size, struct esi_record *out)
{
    char line[LINE_BYTES];
    size_t at = esi_lines_begin(text, size), start = at;
    out->good_count = out->refused_count = 0;
    if (at == size || !esi_lines_next(text, size, &at, line, sizeof line) || strcmp(line, first_line) != 0)
        return record_bad_line(text + start, size - start, 1);
    for (int number = 2; at < size; number++) {
        start = at;
        if (!esi_lines_next(text, size, &at, line, sizeof line) || (*line && !record_take(out, line)))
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
    size_t at = esi_lines_begin(text, size), length = 0;
    *out = '\0';
    if (at == size || !esi_lines_next(text, size, &at, line, sizeof line) ||
        strcmp(line, ESI_STARTS_FORMAT) != 0)
        return es_fail(ES_ESYNTAX, "line 1 is not \"%s\": the file is ignored", ESI_STARTS_FORMAT);
    for (int number = 2; at < size && length + LINE_BYTES < capacity; number++) {
        *line = '\0';
        if (esi_lines_next(text, size, &at, line, sizeof line) && !*line)
            continue;
        char *version = line + strspn(line, ESI_LINE_BLANKS), *hash = esi_line_split(version);
        if (esi_version_name_is_valid(version) && *hash && !*esi_line_split(hash))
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

/* The crashes of the known good version. */
struct crashes {
    int recent, in_short_runs;
    bool is_clock_behind;
};

static void crashes_add(struct crashes *crashes, int64_t time_s, int64_t now_s, bool is_of_short_run)
{
    crashes->recent += time_s >= now_s - ESI_LOOP_S && time_s <= now_s;
    crashes->in_short_runs += is_of_short_run;
    crashes->is_clock_behind |= is_of_short_run && time_s > now_s;
}

/* A device without a clock begins each boot at the same time, so its crashes lie in the future. */
static const char *crashes_explain_loop(const struct crashes *crashes)
{
    if (crashes->recent >= ESI_LOOP_COUNT)
        return "the node has crashed with it three times within ten minutes";
    if (crashes->is_clock_behind && crashes->in_short_runs >= ESI_LOOP_COUNT)
        return "the node has crashed with it in three runs in a row, each within ten minutes";
    return NULL;
}

bool esi_record_check_crashes(struct esi_record *record, const char *text, size_t size, size_t short_runs_at,
                              int64_t now_s)
{
    char line[LINE_BYTES];
    bool has_refused = false;
    struct crashes crashes = {0};
    for (size_t at = 0; at < size && record->good_count > 0;) {
        const bool is_of_short_run = at >= short_runs_at;
        if (!esi_lines_next(text, size, &at, line, sizeof line))
            continue;
        const char *seconds = esi_line_split(line);
        if (!*seconds || !esi_version_name_is_valid(line) || esi_record_refusal(record, line))
            continue;
        if (strcmp(line, esi_record_good(record, 0)) == 0) {
            crashes_add(&crashes, strtoll(seconds, NULL, 10), now_s, is_of_short_run);
        } else if (!esi_record_was_good(record, line)) {
            esi_record_refuse(record, line, "the node has crashed during its trial");
            has_refused = true;
        }
    }
    const char *reason = crashes_explain_loop(&crashes);
    if (!reason || record->good_count < 2)
        return has_refused;
    esi_record_refuse(record, esi_record_good(record, 0), reason);
    return true;
}
