/* cli/observe/table.h - prints rows of text in columns that fit the terminal. */
#ifndef CLI_OBSERVE_TABLE_H
#define CLI_OBSERVE_TABLE_H

#include <jansson.h>

/* Takes `rows`: arrays of strings, the titles first. `layout` has a letter for each of at most 12 columns:
 * `l` left, `r` right, `c` left, and cut if the terminal is too narrow. */
void esi_table_print(FILE *out, const char *layout, json_t *rows);

#endif
