/* owning_library.c - allocates and opens. The volatile variables keep the calls from being jumps. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#define ES_NO_MARK
#include "guarded/shadow.h"
#include "owning.h"

#ifdef IS_NAMED
#define NAME(name) named_##name
#else
#define NAME(name) unnamed_##name
#endif

void *NAME(allocate)(void)
{
    void *volatile block = malloc(1);
    return block;
}

int NAME(open)(void)
{
    const volatile int fd = open("/dev/null", O_RDONLY);
    return fd;
}

void NAME(call)(void (*function)(void))
{
    function();
    __asm__ volatile("");
}

#ifdef IS_NAMED
int named_accept(int fd)
{
    const volatile int accepted = accept(fd, NULL, NULL);
    return accepted;
}
#else
void *unnamed_duplicate(void)
{
    char *volatile text = strdup("text");
    return text;
}

void unnamed_free(void *block)
{
    free(block);
    __asm__ volatile("");
}

void *unnamed_resize(void *block, size_t size)
{
    void *volatile resized = realloc(block, size);
    return resized;
}

void *unnamed_fdopen(int fd)
{
    FILE *volatile file = fdopen(fd, "w");
    return file;
}

void *unnamed_read(const void *address)
{
    return *(void *const *)address;
}

bool unnamed_equals(const char *left, const char *right)
{
    return strcmp(left, right) == 0;
}

void *unnamed_jump_to_malloc(void)
{
    return malloc(1);
}

int unnamed_jump_to_pipe(int fds[2])
{
    return pipe(fds);
}

void unnamed_insist(int fd, _Atomic(bool) *has_begun)
{
    *has_begun = true;
    for (char byte; read(fd, &byte, 1) < 0;)
        continue;
}

bool unnamed_is_refused(const volatile void *block)
{
    return (int8_t)*esi_shadow_of((uintptr_t)block) < 0;
}
#endif
