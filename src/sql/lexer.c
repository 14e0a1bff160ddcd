/* lexer.c - divides SQL into tokens. See "Lexical Structure" in PostgreSQL's manual, and "SQLite Keywords"
 * for the quotes that SQLite adds. A quote or a comment that is not closed lasts to the end. */
#include "sql/lexer.h"

#include <string.h>
#include "sql/statement.h"

static bool lexer_continues_with(const struct esi_sql_lexer *lexer, const char pair[static 2])
{
    return lexer->end - lexer->rest >= 2 && lexer->rest[0] == pair[0] && lexer->rest[1] == pair[1];
}

/* ---- blanks ---- */

/* Only PostgreSQL nests comments. */
static void lexer_skip_block_comment(struct esi_sql_lexer *lexer)
{
    lexer->rest += 2;
    for (size_t depth = 1; depth > 0 && lexer->rest < lexer->end;) {
        if (lexer_continues_with(lexer, "*/")) {
            depth--;
            lexer->rest += 2;
        } else if (lexer->dialect == ESI_SQL_OF_POSTGRES && lexer_continues_with(lexer, "/*")) {
            depth++;
            lexer->rest += 2;
        } else {
            lexer->rest++;
        }
    }
}

static void lexer_skip_line(struct esi_sql_lexer *lexer)
{
    const bool ends_at_return = lexer->dialect == ESI_SQL_OF_POSTGRES;
    for (; lexer->rest < lexer->end; lexer->rest++) {
        if (*lexer->rest == '\n' || (ends_at_return && *lexer->rest == '\r'))
            return;
    }
}

static void lexer_skip_blanks(struct esi_sql_lexer *lexer)
{
    while (lexer->rest < lexer->end) {
        if ((unsigned char)*lexer->rest <= ' ')
            lexer->rest++;
        else if (lexer_continues_with(lexer, "--"))
            lexer_skip_line(lexer);
        else if (lexer_continues_with(lexer, "/*"))
            lexer_skip_block_comment(lexer);
        else
            return;
    }
}

/* ---- tokens ---- */

/* The lexer is at the opening quote. A doubled quote stands for itself, but a doubled ] does not. */
static struct esi_sql_token lexer_read_quoted(struct esi_sql_lexer *lexer, char closing, bool has_escapes)
{
    const char *text = ++lexer->rest;
    while (lexer->rest < lexer->end) {
        const bool is_doubled = closing != ']' && lexer_continues_with(lexer, (char[]){closing, closing});
        const bool is_escape = has_escapes && *lexer->rest == '\\' && lexer->rest + 1 < lexer->end;
        if (is_doubled || is_escape)
            lexer->rest++;
        else if (*lexer->rest == closing)
            break;
        lexer->rest++;
    }
    const size_t length = (size_t)(lexer->rest - text);
    if (lexer->rest < lexer->end)
        lexer->rest++;
    return (struct esi_sql_token){closing == '\'' ? ESI_SQL_TOKEN_STRING : ESI_SQL_TOKEN_QUOTED, text,
                                  length};
}

/* Returns the length of the $tag$ at which the lexer is. 0: there is none. */
static size_t lexer_measure_tag(const struct esi_sql_lexer *lexer)
{
    if (lexer->dialect != ESI_SQL_OF_POSTGRES || *lexer->rest != '$')
        return 0;
    for (const char *at = lexer->rest + 1; at < lexer->end && esi_sql_is_of_word(*at); at++) {
        if (*at == '$')
            return (size_t)(at + 1 - lexer->rest);
    }
    return 0;
}

static struct esi_sql_token lexer_read_tagged(struct esi_sql_lexer *lexer, size_t tag_length)
{
    const char *text = lexer->rest + tag_length;
    const char *closing = memmem(text, (size_t)(lexer->end - text), lexer->rest, tag_length);
    lexer->rest = closing ? closing + tag_length : lexer->end;
    return (struct esi_sql_token){ESI_SQL_TOKEN_STRING, text, (size_t)((closing ?: lexer->end) - text)};
}

static struct esi_sql_token lexer_read(struct esi_sql_lexer *lexer)
{
    const char *text = lexer->rest;
    const bool is_postgres = lexer->dialect == ESI_SQL_OF_POSTGRES;
    if (text == lexer->end)
        return (struct esi_sql_token){ESI_SQL_TOKEN_END, text, 0};
    if (*text == '\'' || *text == '"')
        return lexer_read_quoted(lexer, *text, false);
    if (!is_postgres && (*text == '`' || *text == '['))
        return lexer_read_quoted(lexer, *text == '[' ? ']' : '`', false);
    if (is_postgres && (lexer_continues_with(lexer, "E'") || lexer_continues_with(lexer, "e'"))) {
        lexer->rest++;
        return lexer_read_quoted(lexer, '\'', true);
    }
    const size_t tag_length = lexer_measure_tag(lexer);
    if (tag_length > 0)
        return lexer_read_tagged(lexer, tag_length);
    lexer->rest++;
    if (!esi_sql_is_of_word(*text))
        return (struct esi_sql_token){ESI_SQL_TOKEN_SIGN, text, 1};
    while (lexer->rest < lexer->end && esi_sql_is_of_word(*lexer->rest))
        lexer->rest++;
    return (struct esi_sql_token){ESI_SQL_TOKEN_WORD, text, (size_t)(lexer->rest - text)};
}

void esi_sql_lexer_advance(struct esi_sql_lexer *lexer)
{
    lexer_skip_blanks(lexer);
    lexer->token = lexer_read(lexer);
}

struct esi_sql_lexer esi_sql_lexer_of(const char *text, size_t length, enum esi_sql_dialect dialect)
{
    struct esi_sql_lexer lexer = {.rest = text, .end = text + length, .dialect = dialect};
    esi_sql_lexer_advance(&lexer);
    return lexer;
}

/* ---- comparisons ---- */

/* Unlike tolower(), it does not depend on the locale. */
static int character_lower(char character)
{
    return character >= 'A' && character <= 'Z' ? character - 'A' + 'a' : character;
}

bool esi_sql_token_is_among(struct esi_sql_token token, const char *words)
{
    for (;;) {
        size_t same = 0;
        while (same < token.length && words[same] > ' ' && words[same] == character_lower(token.text[same]))
            same++;
        if (same == token.length && words[same] <= ' ')
            return true;
        words = strchr(words + same, ' ');
        if (!words)
            return false;
        words++;
    }
}

bool esi_sql_lexer_is_at(const struct esi_sql_lexer *lexer, const char *words)
{
    return lexer->token.kind != ESI_SQL_TOKEN_STRING && esi_sql_token_is_among(lexer->token, words);
}

bool esi_sql_lexer_take(struct esi_sql_lexer *lexer, const char *words)
{
    if (!esi_sql_lexer_is_at(lexer, words))
        return false;
    esi_sql_lexer_advance(lexer);
    return true;
}
