/* attempts.c - keeps a bounded list of counts, and parses and prints the file `attempts`. */
#include "upgrade/release/attempts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/assert.h"
#include "upgrade/release/lines.h"

enum { LINE_BYTES = 256, DIGITS_MAX = 15 };

static const char first_line[] = "engset-attempts 1";
static const char *const kind_names[ESI_ATTEMPT_KINDS] = {"start", "trial", "run", "withdrawal"};

/* Returns -1 if there is none. */
static int attempts_find(const struct esi_attempts *attempts, enum esi_attempt_kind kind, const char *version)
{
    for (int i = 0; i < attempts->count; i++) {
        if (attempts->all[i].kind == kind && strcmp(attempts->all[i].version, version) == 0)
            return i;
    }
    return -1;
}

static void attempts_remove(struct esi_attempts *attempts, int index)
{
    esi_assert(index < attempts->count);
    attempts->count--;
    memmove(&attempts->all[index], &attempts->all[index + 1],
            (size_t)(attempts->count - index) * sizeof *attempts->all);
}

int64_t esi_attempts_get(const struct esi_attempts *attempts, enum esi_attempt_kind kind, const char *version)
{
    const int index = attempts_find(attempts, kind, version);
    return index < 0 ? 0 : attempts->all[index].number;
}

void esi_attempts_set(struct esi_attempts *attempts, enum esi_attempt_kind kind, const char *version,
                      int64_t number)
{
    struct esi_attempt attempt = {.kind = kind, .number = number};
    snprintf(attempt.version, sizeof attempt.version, "%s", version);
    const int index = attempts_find(attempts, kind, attempt.version);
    if (index >= 0)
        attempts_remove(attempts, index);
    if (number <= 0)
        return;
    if (attempts->count == ESI_ATTEMPTS_MAX)
        attempts_remove(attempts, 0);
    attempts->all[attempts->count++] = attempt;
}

static void attempts_take(struct esi_attempts *attempts, char *line)
{
    line += strspn(line, ESI_LINE_BLANKS);
    char *version = esi_line_split(line);
    const char *digits = esi_line_split(version);
    const size_t length = strspn(digits, "0123456789");
    if (!esi_version_name_is_valid(version) || length == 0 || length > DIGITS_MAX || digits[length])
        return;
    for (enum esi_attempt_kind kind = 0; kind < ESI_ATTEMPT_KINDS; kind++) {
        if (strcmp(line, kind_names[kind]) == 0)
            esi_attempts_set(attempts, kind, version, strtoll(digits, NULL, 10));
    }
}

void esi_attempts_parse(const char *text, size_t size, struct esi_attempts *out)
{
    char line[LINE_BYTES];
    size_t at = esi_lines_begin(text, size);
    out->count = 0;
    if (at == size || !esi_lines_next(text, size, &at, line, sizeof line) || strcmp(line, first_line) != 0)
        return;
    while (at < size) {
        if (esi_lines_next(text, size, &at, line, sizeof line))
            attempts_take(out, line);
    }
}

size_t esi_attempts_print(const struct esi_attempts *attempts, char out[static ESI_ATTEMPTS_BYTES])
{
    size_t length = (size_t)snprintf(out, ESI_ATTEMPTS_BYTES, "%s\n", first_line);
    for (const struct esi_attempt *a = attempts->all; a < attempts->all + attempts->count; a++) {
        length += (size_t)snprintf(out + length, ESI_ATTEMPTS_BYTES - length, "%s %s %lld\n",
                                   kind_names[a->kind], a->version, (long long)a->number);
        esi_assert(length < ESI_ATTEMPTS_BYTES);
    }
    return length;
}
