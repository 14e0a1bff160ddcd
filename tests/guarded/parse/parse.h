/* parse.h - stands for a library by others, with three build systems. It knows nothing of Engset. */
#ifndef PARSE_H
#define PARSE_H

#include <stddef.h>

/* Some inputs name a bug. Any other of 8 bytes or more overruns a block. */
void parse(const char *input);

/* Gets `count` blocks of 1 KiB from the hook. Frees each at once, or none. */
typedef void *parse_allocator(void *context, void *block, size_t old_bytes, size_t new_bytes);
void parse_with(parse_allocator *allocate, int count, int frees);

/* Not 0 once the input "endless" is being parsed. */
extern _Atomic int parse_is_looping;

#endif
