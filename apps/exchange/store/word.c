/* word.c - %XX, and back. */
#include "word.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void line_add(struct line *line, const char *format, ...)
{
    va_list arguments;
    const size_t left = line->room - line->length;
    if (line->is_full)
        return;
    va_start(arguments, format);
    int length = vsnprintf(line->bytes + line->length, left, format, arguments);
    va_end(arguments);
    line->is_full = length < 0 || (size_t)length >= left;
    if (line->is_full)
        line->bytes[line->length] = '\0';
    else
        line->length += (size_t)length;
}

void line_add_word(struct line *line, const char *text)
{
    if (line->length > 0)
        line_add(line, " ");
    if (!*text)
        line_add(line, "%%");
    for (const unsigned char *c = (const unsigned char *)text; *c; c++)
        line_add(line, *c <= ' ' || *c >= 0x7f || *c == '%' ? "%%%02X" : "%c", *c);
}

static int digit_of(char c)
{
    static const char digits[] = "0123456789ABCDEF";
    const char *at = c ? strchr(digits, c) : NULL;
    return at ? (int)(at - digits) : -1;
}

bool word_read(const char **at, char *out, size_t room)
{
    const char *c = *at + strspn(*at, " ");
    size_t length = 0;
    if (!*c)
        return false;
    if (*c == '%' && (c[1] == ' ' || c[1] == '\0'))
        c++;
    for (; *c && *c != ' '; c++) {
        char byte = *c;
        if (byte == '%') {
            const int high = digit_of(c[1]), low = high < 0 ? -1 : digit_of(c[2]);
            if (low < 0 || high + low == 0)
                return false;
            byte = (char)(high << 4 | low);
            c += 2;
        }
        if (length + 1 >= room)
            return false;
        out[length++] = byte;
    }
    out[length] = '\0';
    *at = c;
    return true;
}

bool word_read_number(const char **at, long long *out)
{
    char text[24], *end;
    if (!word_read(at, text, sizeof text) || text[0] < '0' || text[0] > '9')
        return false;
    *out = strtoll(text, &end, 10);
    return *end == '\0';
}
