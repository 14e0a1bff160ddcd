/* upgrade/release/lines.h - reads the lines of the files in a release directory, also after an editor has saved them. */
#ifndef UPGRADE_RELEASE_LINES_H
#define UPGRADE_RELEASE_LINES_H

#include <stdbool.h>
#include <stddef.h>

#define ESI_LINE_BLANKS " \t"

/* Returns the offset of the first line. */
size_t esi_lines_begin(const char *text, size_t size);

/* Copies the line at `*at` without the space at its end, and moves `*at` past it. False: it does not fit in
 * `capacity`, or has a zero byte. */
bool esi_lines_next(const char *text, size_t size, size_t *at, char *line, size_t capacity);

/* Ends the first word of `line`, and returns the rest. */
char *esi_line_split(char *line);

#endif
