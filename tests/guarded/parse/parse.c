/* parse.c - a parser that stands for a library by others, and knows nothing of Engset. */
#include "parse.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#if !HAVE_VSNPRINTF || HAVE_NO_SUCH_FUNCTION
#error "a probe of the build system has given the wrong answer"
#endif

_Atomic int parse_is_looping;
static volatile int sink;
static int *volatile null;

static __attribute__((noinline)) int parse_nested(int depth)
{
    volatile char frame[1024];
    frame[depth % 1024] = 1;
    sink = depth > 0 ? parse_nested(depth - 1) : 0;
    return frame[depth % 1024];
}

static void parse_copy(const char *input)
{
    char *volatile block = malloc(8);
    for (size_t i = 0; block && input[i]; i++)
        block[i] = input[i]; /* the overrun */
    free(block);
}

void parse(const char *input)
{
    assert(strcmp(input, "assert") != 0);
    if (strcmp(input, "abort") == 0)
        abort();
    if (strcmp(input, "null") == 0)
        sink = *null;
    if (strcmp(input, "deep") == 0)
        sink = parse_nested(500);
    if (strcmp(input, "deeper") == 0)
        sink = parse_nested(1000000);
    while (strcmp(input, "endless") == 0)
        parse_is_looping = 1;
    parse_copy(input);
}

void parse_with(parse_allocator *allocate, int count, int frees)
{
    for (int i = 0; i < count; i++) {
        void *block = allocate(NULL, NULL, 0, 1024);
        if (frees)
            allocate(NULL, block, 1024, 0);
    }
}
