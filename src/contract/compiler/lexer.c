/* contract/compiler/lexer.c - splits the text of a contract into tokens. */
#include <assert.h>
#include <string.h>
#include "contract/compiler/lexer.h"

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

static char lexer_peek(const struct esi_lexer *lexer, size_t ahead)
{
    size_t at = lexer->at + ahead;
    return at < lexer->source->length ? lexer->source->text[at] : '\0';
}

static struct esi_word lexer_word(const struct esi_lexer *lexer, size_t start, size_t end)
{
    assert(start <= end);
    assert(end <= lexer->source->length);
    return (struct esi_word){
        .text = "", .source = lexer->source, .offset = (uint32_t)start, .length = (uint32_t)(end - start)};
}

/* Goes to the end of the comment that begins here. */
static void skip_comment(struct esi_lexer *lexer)
{
    const struct esi_source *source = lexer->source;
    size_t start = lexer->at;
    bool is_line = lexer_peek(lexer, 1) == '/';
    lexer->at += 2;
    while (lexer->at < source->length) {
        if (is_line && (lexer_peek(lexer, 0) == '\n' || lexer_peek(lexer, 0) == '\r'))
            return;
        if (!is_line && lexer_peek(lexer, 0) == '*' && lexer_peek(lexer, 1) == '/') {
            lexer->at += 2;
            return;
        }
        lexer->at++;
    }
    if (!is_line) {
        struct esi_word word = lexer_word(lexer, start, start + 2);
        esi_diagnose(lexer->report, &word, "unterminated comment: */ is missing");
    }
}

static void skip_blanks(struct esi_lexer *lexer)
{
    while (lexer->at < lexer->source->length) {
        char c = lexer_peek(lexer, 0), next = lexer_peek(lexer, 1);
        if (c == '/' && (next == '/' || next == '*'))
            skip_comment(lexer);
        else if (c == ' ' || c == '\t' || c == '\n' || c == '\r')
            lexer->at++;
        else
            return;
    }
}

static int lexer_string(struct esi_lexer *lexer, struct esi_word *word)
{
    size_t start = ++lexer->at;
    while (lexer->at < lexer->source->length && lexer_peek(lexer, 0) != '"' && lexer_peek(lexer, 0) != '\n')
        lexer->at++;
    *word = lexer_word(lexer, start, lexer->at);
    if (lexer_peek(lexer, 0) == '"')
        lexer->at++;
    else
        esi_diagnose(lexer->report, word, "unterminated string: \" is missing");
    word->text = esi_arena_strndup(lexer->arena, lexer->source->text + start, word->length);
    return ESI_TOKEN_STRING;
}

/* Reports bytes that begin no token. Consecutive bytes give one error. */
static int lexer_invalid(struct esi_lexer *lexer, struct esi_word *word)
{
    size_t start = lexer->at;
    while (lexer->at < lexer->source->length) {
        char c = lexer_peek(lexer, 0);
        if (is_letter(c) || is_digit(c) || strchr("{}()[];:,.@?!|\" \t\r\n", c ? c : '#'))
            break;
        lexer->at++;
    }
    lexer->at += lexer->at == start;
    *word = lexer_word(lexer, start, lexer->at);
    esi_diagnose(lexer->report, word, "unexpected character");
    return ESI_TOKEN_INVALID;
}

int esi_lexer_next(struct esi_lexer *lexer, struct esi_word *word)
{
    skip_blanks(lexer);
    size_t start = lexer->at;
    char c = lexer_peek(lexer, 0);
    if (start >= lexer->source->length) {
        *word = lexer_word(lexer, start, start);
        return ESI_TOKEN_END;
    }
    if (c == '"')
        return lexer_string(lexer, word);
    if (is_letter(c) || is_digit(c)) {
        while (is_letter(lexer_peek(lexer, 0)) || is_digit(lexer_peek(lexer, 0)))
            lexer->at++;
        *word = lexer_word(lexer, start, lexer->at);
        if (word->length > ESI_NAME_MAX) {
            esi_diagnose(lexer->report, word, "this word has %u letters: %d are allowed",
                         (unsigned)word->length, ESI_NAME_MAX);
            word->length = ESI_NAME_MAX;
        }
        word->text = esi_arena_strndup(lexer->arena, lexer->source->text + start, word->length);
        return is_digit(c) ? ESI_TOKEN_NUMBER : ESI_TOKEN_NAME;
    }
    if (c == '-' && lexer_peek(lexer, 1) == '>') {
        lexer->at += 2;
        *word = lexer_word(lexer, start, lexer->at);
        word->text = "->";
        return ESI_TOKEN_ARROW;
    }
    if ((c && strchr("{}()[];:,.@?!|", c)) ||
        (c == '=' && lexer_peek(lexer, 1) != '>')) { /* => is one error */
        lexer->at++;
        *word = lexer_word(lexer, start, lexer->at);
        word->text = esi_arena_strndup(lexer->arena, &c, 1);
        return c;
    }
    return lexer_invalid(lexer, word);
}
