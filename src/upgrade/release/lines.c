/* lines.c - splits a text into lines, and a line into words. */
#include "upgrade/release/lines.h"

#include <ctype.h>
#include <string.h>
#include "base/text_file.h"

size_t esi_lines_begin(const char *text, size_t size)
{
    return size - esi_text_file_read(text, size).size;
}

bool esi_lines_next(const char *text, size_t size, size_t *at, char *line, size_t capacity)
{
    const char *start = text + *at, *end = memchr(start, '\n', size - *at);
    size_t length = end ? (size_t)(end - start) : size - *at;
    *at += length + 1;
    while (length > 0 && isspace((unsigned char)start[length - 1]))
        length--;
    if (length >= capacity || memchr(start, '\0', length))
        return false;
    memcpy(line, start, length);
    line[length] = '\0';
    return true;
}

char *esi_line_split(char *line)
{
    char *rest = line + strcspn(line, ESI_LINE_BLANKS);
    if (*rest)
        *rest++ = '\0';
    return rest + strspn(rest, ESI_LINE_BLANKS);
}
