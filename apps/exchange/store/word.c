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

static const char digits[] = "0123456789ABCDEF";

void line_add_bytes(struct line *line, const char *bytes, size_t length)
{
    char *to = line->bytes + line->length, *const end = line->bytes + line->room;
    size_t i = 0;
    if ((line->is_full |= end - to < 3))
        return;
    if (line->length > 0)
        *to++ = ' ';
    if (length == 0)
        *to++ = '%';
    for (; i < length; i++) {
        const unsigned char c = (unsigned char)bytes[i];
        const bool is_plain = c > ' ' && c < 0x7f && c != '%';
        if (end - to <= (is_plain ? 1 : 3))
            break;
        *to++ = (char)(is_plain ? c : '%');
        if (!is_plain) {
            *to++ = digits[c >> 4];
            *to++ = digits[c & 15];
        }
    }
    *to = '\0';
    line->length = (size_t)(to - line->bytes);
    line->is_full = i < length;
}

void line_add_word(struct line *line, const char *text)
{
    line_add_bytes(line, text, strlen(text));
}

static int digit_of(char c)
{
    const char *at = c ? strchr(digits, c) : NULL;
    return at ? (int)(at - digits) : -1;
}

bool word_read_bytes(const char **at, char *out, size_t room, size_t *out_length)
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
            if (low < 0)
                return false;
            byte = (char)(high << 4 | low);
            c += 2;
        }
        if (length + 1 >= room)
            return false;
        out[length++] = byte;
    }
    out[length] = '\0';
    *out_length = length;
    *at = c;
    return true;
}

bool word_read(const char **at, char *out, size_t room)
{
    size_t length;
    return word_read_bytes(at, out, room, &length) && strlen(out) == length;
}

bool word_read_number(const char **at, long long *out)
{
    char text[24], *end;
    if (!word_read(at, text, sizeof text) || text[0] < '0' || text[0] > '9')
        return false;
    *out = strtoll(text, &end, 10);
    return *end == '\0';
}

bool word_read_address(const char **at, struct sip_address *out)
{
    char text[22], *colon;
    long long port;
    if (!word_read(at, text, sizeof text) || !(colon = strchr(text, ':')))
        return false;
    *colon = '\0';
    const char *rest = colon + 1;
    if (!sip_ip_parse(text, &out->ip) || !word_read_number(&rest, &port) || port > UINT16_MAX)
        return false;
    out->port = (uint16_t)port;
    return true;
}

bool word_read_name(const char *name, const char *kind, char *out, size_t room)
{
    char word[16];
    return word_read(&name, word, sizeof word) && strcmp(word, kind) == 0 && word_read(&name, out, room);
}
