/* plain.c - a library without checks and without the mark. */
#include <setjmp.h>
#include <stdlib.h>

void plain_jump(jmp_buf *to)
{
    longjmp(*to, 1);
}

void plain_free(void *block)
{
    free(block);
    __asm__ volatile(""); /* no tail call */
}

void plain_with_buffer(void (*function)(char *buffer, size_t size))
{
    char buffer[8192];
    function(buffer, sizeof buffer);
}
