/* proc/libc/tokens.h - replaces strtok(), so that each process has its own position. */
#ifndef PROC_LIBC_TOKENS_H
#define PROC_LIBC_TOKENS_H

#include "proc/libc/registry.h"

/* One module may begin a string and another one continue it. So all modules get the replacement. */
extern const struct esi_layer esi_token_layer;

#endif
