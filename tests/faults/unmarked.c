/* unmarked.c - a file of the program that does not include engset.h. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

volatile int unmarked_sink;

void unmarked_assert(int condition);
void unmarked_abort(void);
void unmarked_print(const char *text);

void unmarked_assert(int condition)
{
    assert(condition); /* here: assert_in_unmarked_file */
}

void unmarked_abort(void)
{
    abort(); /* here: abort_in_unmarked_file */
}

void unmarked_print(const char *text)
{
    unmarked_sink = puts(text); /* here: puts_in_unmarked_file */
}
