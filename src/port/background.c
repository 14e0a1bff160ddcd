/* port/background.c - runs work of proc/ in a thread for blocking calls, while a new process waits for it.
 *
 * ES_BLOCKING would pass the scheduler to another thread each time. Processes would then allocate in many threads, and
 * each of those keeps an arena of malloc(). */
#include <engset/blocking.h>
#include <engset/spawn.h>
#include "base/assert.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"

static void background_main(es_term function)
{
    int64_t address = 0;
    const bool is_address = es_get_int64(function, &address);
    esi_assert(is_address);
    const es_err error = es_blocking((void (*)(void *))(uintptr_t)address, NULL, 0, ES_INFINITY);
    (void)error; /* the hook allows a failure */
}

static void background_start(void (*function)(void *unused))
{
    const int64_t address = (int64_t)(uintptr_t)function;
    (void)esi_spawn_unmarked(ES_WITH(.label = "background work"), background_main, address); /* as above */
}

__attribute__((constructor(150))) static void background_register(void)
{
    esi_background_hook = background_start;
}
