/* proc/libc/tokens.h - replaces strtok(), so that each process has its own position. */
#ifndef PROC_LIBC_TOKENS_H
#define PROC_LIBC_TOKENS_H

#include "platform/imports.h"

extern const struct esi_import esi_token_imports[];

/* One module may begin a string and another one continue it. So if a module has got the replacement, this gives
 * it to all that are loaded, with or without the mark. Call from: a constructor. */
void esi_tokens_redirect_others(void);

#endif
