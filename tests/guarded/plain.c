/* plain.c - a library without checks and without the mark. */
#include <pthread.h>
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

static void plain_allocate(void)
{
    void *volatile block = malloc(1);
    free(block);
}

void plain_allocate_often(int count, _Atomic int *depth)
{
    ++*depth;
    for (int i = 0; i < count; i++)
        plain_allocate();
    --*depth;
}

/* It runs before the guarded library's constructor, so its handlers run within those of that library. */
__attribute__((constructor)) static void plain_start(void)
{
    pthread_atfork(plain_allocate, plain_allocate, plain_allocate);
}
