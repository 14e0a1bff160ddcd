/* guarded/globals.c - poisons the red zones behind global variables, and finds the variable at an address. */
#include "guarded/globals.h"

#include <pthread.h>
#include <stdio.h>
#include "guarded/heap.h"
#include "platform/dso.h"

struct array {
    struct array *next;
    const struct esi_global *globals;
    size_t count;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards `arrays`; no other is taken under it */
static struct array *arrays;

/* Its holder is not in the child. The list is whole after each store. */
static void globals_in_child(void)
{
    lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
}

__attribute__((constructor)) static void globals_start(void)
{
    (void)pthread_atfork(NULL, NULL, globals_in_child); /* without memory, the start has failed before */
}

/* The loader may have bound a name to the variable of another module, which has no red zone or its own. */
static void globals_set_red_zones(const struct esi_global *globals, size_t count, bool is_added)
{
    struct esi_dso dso;
    if (count == 0 || !esi_dso_at(globals, &dso))
        return;
    for (const struct esi_global *global = globals; global < globals + count; global++) {
        const uintptr_t end = global->start + global->size, high = global->start + global->size_with_red_zone;
        if (global->start < dso.start || global->start >= dso.end || high % ESI_GRANULE != 0)
            continue;
        if (is_added)
            esi_shadow_set_behind(end, high, ESI_POISON_GLOBAL);
        else
            esi_shadow_set(end - end % ESI_GRANULE, high, 0);
    }
}

void esi_globals_add(const struct esi_global *globals, size_t count)
{
    globals_set_red_zones(globals, count, true);
    struct array *array = esi_libc_malloc(sizeof *array);
    if (!array) /* reports lack the names */
        return;
    pthread_mutex_lock(&lock);
    *array = (struct array){arrays, globals, count};
    arrays = array;
    pthread_mutex_unlock(&lock);
}

void esi_globals_remove(const struct esi_global *globals, size_t count)
{
    globals_set_red_zones(globals, count, false);
    pthread_mutex_lock(&lock);
    struct array **link = &arrays;
    while (*link && (*link)->globals != globals)
        link = &(*link)->next;
    struct array *array = *link;
    if (array)
        *link = array->next;
    pthread_mutex_unlock(&lock);
    esi_libc_free(array);
}

static const struct esi_global *globals_search(uintptr_t address)
{
    for (const struct array *array = arrays; array; array = array->next)
        for (size_t i = 0; i < array->count; i++)
            if (address - array->globals[i].start < array->globals[i].size_with_red_zone)
                return &array->globals[i];
    return NULL;
}

bool esi_globals_find(uintptr_t address, struct esi_variable *out)
{
    pthread_mutex_lock(&lock);
    const struct esi_global *global = globals_search(address);
    if (global) {
        *out = (struct esi_variable){.start = global->start, .size = global->size};
        memcpy(out->name, global->name, strnlen(global->name, sizeof out->name - 1));
    }
    pthread_mutex_unlock(&lock);
    return global != NULL;
}
