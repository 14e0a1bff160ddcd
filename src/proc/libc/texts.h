/* proc/libc/texts.h - replaces inet_ntoa(), strerror() and strsignal(), so that each process has its own
 * result. libc has one for each thread. */
#ifndef PROC_LIBC_TEXTS_H
#define PROC_LIBC_TEXTS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_text_layer;

#endif
