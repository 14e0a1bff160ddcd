/* sql/statement.h - what the text of a statement tells without a parser. Any thread. */
#ifndef SQL_STATEMENT_H
#define SQL_STATEMENT_H

#include <stdbool.h>

enum esi_sql_verb {
    ESI_SQL_OTHER,
    ESI_SQL_QUERY, /* SELECT, VALUES, WITH, or a change of rows */
    ESI_SQL_BEGIN,
    ESI_SQL_COMMIT,
    ESI_SQL_ROLLBACK,
    ESI_SQL_ROLLBACK_TO, /* each rollback after which a transaction may be open: to a savepoint, or AND CHAIN */
};

enum esi_sql_verb esi_sql_verb_of(const char *sql);

/* Guesses whether it needs SQLite's write lock. */
bool esi_sql_may_write(const char *sql);

/* Returns whether a keyword or a name without quotes may contain this byte. */
static inline bool esi_sql_is_of_word(char next)
{
    const int letter = next | ('a' - 'A');
    return (letter >= 'a' && letter <= 'z') || (next >= '0' && next <= '9') || next == '_' || next == '$' ||
           next & 0x80;
}

/* Skips white space and comments. */
const char *esi_sql_skip_blanks(const char *sql);

/* Skips the keyword `word`, in either case, if it is the next one. */
bool esi_sql_skip_word(const char **sql, const char *word);

/* Returns whether `rest` has only the end of a statement. */
bool esi_sql_is_over(const char *rest);

/* Returns the number of the line in which `at` lies. */
int esi_sql_line_of(const char *sql, const char *at);

#endif
