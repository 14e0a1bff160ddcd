/* sql/json.h - checks that a text is JSON. SQLite stores any text in a column of that type. */
#ifndef SQL_JSON_H
#define SQL_JSON_H

#include <engset/term.h>

enum { ESI_SQL_JSON_LEVELS_MAX = 2048 };

/* Returns whether `text` is one value of RFC 8259, with at most so many levels. It needs no deep stack. Any
 * thread. */
bool esi_sql_json_is_valid(es_bin text);

#endif
