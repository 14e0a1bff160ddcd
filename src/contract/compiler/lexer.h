/* contract/compiler/lexer.h - splits the text of a contract into tokens. */
#ifndef CONTRACT_COMPILER_LEXER_H
#define CONTRACT_COMPILER_LEXER_H

#include "contract/compiler/arena.h"
#include "contract/compiler/diagnostic.h"

enum { ESI_NAME_MAX = 63 };

enum esi_token {
    ESI_TOKEN_END = 0, /* end of the text; the token of a punctuator is its character */
    ESI_TOKEN_NAME = 256,
    ESI_TOKEN_NUMBER, /* begins with a digit, and can have a unit: 30s */
    ESI_TOKEN_STRING, /* the word is what is between the quotes */
    ESI_TOKEN_ARROW,  /* -> */
    ESI_TOKEN_INVALID /* the lexer has reported an error */
};

struct esi_lexer {
    const struct esi_source *source;
    struct esi_arena *arena;
    struct esi_diagnostics *report;
    size_t at;
};

/* Returns the next token, and its text in `*word`. */
int esi_lexer_next(struct esi_lexer *lexer, struct esi_word *word);

#endif
