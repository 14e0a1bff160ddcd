/* sql/lexer.h - divides SQL into tokens, so that no word of a string or a comment counts as a keyword. It
 * accepts any text. A copy of a lexer reads ahead. Any thread. */
#ifndef SQL_LEXER_H
#define SQL_LEXER_H

#include <stdbool.h>
#include <stddef.h>

enum esi_sql_dialect { ESI_SQL_OF_SQLITE, ESI_SQL_OF_POSTGRES };

struct esi_sql_token {
    enum {
        ESI_SQL_TOKEN_END,
        ESI_SQL_TOKEN_WORD,   /* a keyword, a name, a number or a parameter */
        ESI_SQL_TOKEN_QUOTED, /* a name in quotes */
        ESI_SQL_TOKEN_STRING,
        ESI_SQL_TOKEN_SIGN, /* any other character */
    } kind;
    const char *text; /* without the quotes; escapes stay as they are */
    size_t length;
};

struct esi_sql_lexer {
    struct esi_sql_token token; /* the current one */
    const char *rest, *end;
    enum esi_sql_dialect dialect;
};

/* Returns a lexer at the first token. `text` must outlive it. */
struct esi_sql_lexer esi_sql_lexer_of(const char *text, size_t length, enum esi_sql_dialect dialect);

/* Moves to the next token, or stays at the end. */
void esi_sql_lexer_advance(struct esi_sql_lexer *lexer);

/* Returns whether the current token is one of `words`, which are in lower case and separated by spaces. A
 * name in quotes matches too, and a string does not. */
bool esi_sql_lexer_is_at(const struct esi_sql_lexer *lexer, const char *words);

/* The same, but it also moves past that token. */
bool esi_sql_lexer_take(struct esi_sql_lexer *lexer, const char *words);

/* Returns whether the token's text is one of `words`, whatever its kind. */
bool esi_sql_token_is_among(struct esi_sql_token token, const char *words);

#endif
