/* contract/compiler/lexer.h - a contract's text as words. */
#ifndef CONTRACT_COMPILER_LEXER_H
#define CONTRACT_COMPILER_LEXER_H

#include "contract/compiler/arena.h"
#include "contract/compiler/diagnostic.h"

enum { ESI_NAME_MOST = 63 };

enum esi_token {
    ESI_TOKEN_END = 0, /* of the text; a sign is its own character */
    ESI_TOKEN_NAME = 256,
    ESI_TOKEN_NUMBER, /* begins with a digit, and can have a unit: 30s */
    ESI_TOKEN_STRING, /* the word is what is between the quotes */
    ESI_TOKEN_ARROW,  /* -> */
    ESI_TOKEN_ODD     /* none of these: it is reported */
};

struct esi_lexer {
    const struct esi_source *source;
    struct esi_memory *memory;
    struct esi_report *report;
    size_t at;
};

/* Returns the next token, and its text in `*word`. */
int esi_lexer_next(struct esi_lexer *lexer, struct esi_word *word);

#endif
