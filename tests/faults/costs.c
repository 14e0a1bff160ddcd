/* costs.c - `costs WHAT COUNT` repeats snprintf(), or malloc() and free(), in a process. With -DES_NO_MARK the calls go
 * straight to libc. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <valgrind/callgrind.h>
#include <engset.h>

static const char *volatile name = "colour";
static void *volatile block;

ES_MAIN(args)
{
    char bytes[64];
    es_pin(); /* callgrind counts for one thread */
    const bool prints = strcmp(args.values[1], "snprintf") == 0;
    CALLGRIND_TOGGLE_COLLECT;
    for (long i = strtol(args.values[2], NULL, 10); i > 0; i--) {
        if (prints) {
            block = (void *)(uintptr_t)snprintf(bytes, sizeof bytes, "%s=%d", name, 12345);
        } else {
            block = malloc(32);
            free(block);
        }
    }
    CALLGRIND_TOGGLE_COLLECT;
}
