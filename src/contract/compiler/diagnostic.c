/* contract/compiler/diagnostic.c - prints errors with their source location. */
#include <assert.h>
#include <stdarg.h>
#include <string.h>
#include "contract/compiler/diagnostic.h"

enum { BEFORE = 100, SHOWN = 160 }; /* of a long line: bytes before the word, and in total */

static size_t line_start(const struct esi_word *where)
{
    const char *text = where->source->text, *before = memrchr(text, '\n', where->offset);
    return before ? (size_t)(before + 1 - text) : 0;
}

unsigned esi_line_of(const struct esi_word *where)
{
    assert(where->offset <= where->source->length);
    unsigned line = 1;
    const char *at = where->source->text, *end = at + where->offset;
    for (; (at = memchr(at, '\n', (size_t)(end - at))); at++)
        line++;
    return line;
}

static bool is_control(char c)
{
    return (unsigned char)c < ' ' || c == 127;
}

/* Shows the line of the word, and marks the word in a second line. Both are written at once: standard error
 * has no buffer. */
static void show_line(FILE *to, const struct esi_word *where, size_t start)
{
    const struct esi_source *source = where->source;
    char lines[2 * (2 + SHOWN + 1)], *end = lines;
    if (where->offset - start > BEFORE)
        start = where->offset - BEFORE;
    end = mempcpy(end, "  ", 2);
    for (size_t i = start; i < source->length && source->text[i] != '\n' && i - start < SHOWN; i++)
        *end++ = is_control(source->text[i]) && source->text[i] != '\t' ? '?' : source->text[i];
    end = mempcpy(end, "\n  ", 3);
    for (size_t i = start; i < where->offset; i++)
        if (((unsigned char)source->text[i] & 0xc0) != 0x80) /* a UTF-8 continuation byte has no column */
            *end++ = source->text[i] == '\t' ? '\t' : ' ';
    *end++ = '^';
    for (uint32_t i = 1; i < where->length && i < SHOWN - BEFORE; i++)
        *end++ = '~';
    *end++ = '\n';
    (void)fwrite(lines, 1, (size_t)(end - lines), to); /* the error counts even if it cannot be shown */
}

void esi_diagnose(struct esi_diagnostics *report, const struct esi_word *where, const char *format, ...)
{
    va_list arguments;
    if (report->errors++ >= ESI_ERRORS_MAX) {
        if (report->errors == ESI_ERRORS_MAX + 1)
            fputs("There are more errors.\n", report->to);
        return;
    }
    size_t start = line_start(where);
    fprintf(report->to, "%s:%u:%zu: error: ", where->source->path, esi_line_of(where),
            where->offset - start + 1);
    va_start(arguments, format);
    (void)vfprintf(report->to, format, arguments); /* the error counts even if it cannot be shown */
    va_end(arguments);
    fputc('\n', report->to);
    show_line(report->to, where, start);
}
