/* child_arguments.c - removes the program's arguments and environment from the server of children. */
#include "port/child_arguments.h"

#include <stdint.h>
#include <string.h>
#include <sys/auxv.h>
#include "platform/bare.h"

/* The kernel puts the arguments, the environment and the path of the program one behind the other. */
static struct {
    volatile char *start; /* volatile: the compiler must not call memset() for the loop */
    size_t size;
} strings;

/* Returns the end of those strings of `list` that follow each other from `end` on. */
static char *child_arguments_skip(char *end, char **list)
{
    for (; *list; list++)
        if (*list == end)
            end += strlen(end) + 1;
    return end;
}

/* Runs before main(), which may change the lists. An earlier constructor may have removed a variable, so the path
 * marks the end where it can: `ld.so PROGRAM` points it at the first argument. */
__attribute__((constructor(150))) static void child_arguments_find(int count, char **arguments,
                                                                   char **environment)
{
    if (count < 1 || !arguments[0])
        return;
    const uintptr_t start = (uintptr_t)arguments[0];
    const uintptr_t path = getauxval(AT_EXECFN);
    char *end = child_arguments_skip(arguments[0], arguments);
    if (environment)
        end = child_arguments_skip(end, environment);
    /* The list itself lies on the same stack, below its strings, unless the program has changed it. */
    if (start < (uintptr_t)arguments)
        return;
    strings.start = arguments[0];
    strings.size = (path > (uintptr_t)end ? path : (uintptr_t)end) - start;
}

ESI_BARE void esi_child_arguments_replace(const char *title)
{
    for (size_t i = 0; i < strings.size; i++)
        strings.start[i] = '\0';
    for (size_t i = 0; title[i] && i + 1 < strings.size; i++)
        strings.start[i] = title[i];
}
