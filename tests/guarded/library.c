/* library.c - the library of library.h. The volatile parts keep its calls from being jumps. */
#include <string.h>
#include <unistd.h>
#define ES_NO_MARK
#include "guarded/shadow.h"
#include "library.h"

void *library_duplicate(void)
{
    char *volatile text = strdup("text");
    return text;
}

void library_call(void (*function)(void))
{
    function();
    __asm__ volatile("");
}

void library_insist(int fd, _Atomic(bool) *has_begun)
{
    *has_begun = true;
    for (char byte; read(fd, &byte, 1) < 0;)
        continue;
}

bool library_is_freed(const volatile void *block)
{
    return (int8_t)*esi_shadow_of((uintptr_t)block) < 0;
}
