/* guarded/globals.c - see globals.h. */
#include "guarded/globals.h"

#include <link.h>
#include <pthread.h>
#include <stdio.h>
#include "guarded/heap.h"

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

struct module_span {
    uintptr_t inside, low, high;
};

static int module_measure(struct dl_phdr_info *info, size_t size, void *argument)
{
    struct module_span *span = argument;
    (void)size;
    span->low = UINTPTR_MAX;
    span->high = 0;
    for (const ElfW(Phdr) *segment = info->dlpi_phdr; segment < info->dlpi_phdr + info->dlpi_phnum;
         segment++) {
        const uintptr_t low = info->dlpi_addr + segment->p_vaddr, high = low + segment->p_memsz;
        if (segment->p_type == PT_LOAD) {
            span->low = low < span->low ? low : span->low;
            span->high = high > span->high ? high : span->high;
        }
    }
    return span->inside >= span->low && span->inside < span->high;
}

/* The loader may have bound a name to the variable of another module, which has no red zone or its own. */
static void globals_set_red_zones(const struct esi_global *globals, size_t count, bool is_added)
{
    struct module_span span = {.inside = (uintptr_t)globals};
    if (count == 0 || !dl_iterate_phdr(module_measure, &span))
        return;
    for (const struct esi_global *global = globals; global < globals + count; global++) {
        const uintptr_t end = global->start + global->size, high = global->start + global->size_with_red_zone;
        if (global->start < span.low || global->start >= span.high || high % ESI_GRANULE != 0)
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
