/* platform/needed.h - finds the libraries that a shared object needs, without loading it. */
#ifndef PLATFORM_NEEDED_H
#define PLATFORM_NEEDED_H

#include <stdbool.h>

enum { ESI_SONAME_BYTES = 32 };

/* Writes the first soname that the file needs and that begins with `prefix`; a long one is cut. False: there
 * is none, or the file is not a shared object. Any thread. */
bool esi_needed_find(int fd, const char *prefix, char out[static ESI_SONAME_BYTES]);

#endif
