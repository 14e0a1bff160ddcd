/* retired.c - the versions that the runtime no longer uses, and whose code stays in memory. */
#include "upgrade/load/retired.h"
#include "base/assert.h"

#include <pthread.h>
#include "backtrace/origin.h"
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "behaviour/closed.h"
#include "behaviour/part.h"

static struct {
    pthread_mutex_t
        lock; /* against other threads than the handler's. No other lock is taken while it is held */
    struct esi_retired *newest;
} list = {.lock = PTHREAD_MUTEX_INITIALIZER};

struct esi_retired *esi_retired_newest(void)
{
    return list.newest;
}

void esi_retired_add(struct esi_retired *retired)
{
    for (size_t i = 0; i < retired->part_count; i++)
        esi_part_retire(retired->parts[i]);
    uint32_t before = esi_uninterrupted_lock(&list.lock);
    retired->older = list.newest;
    list.newest = retired;
    esi_uninterrupted_unlock(&list.lock, before);
    esi_retired_count++;
    esi_retired_size_bytes += retired->objects.size_bytes;
    esi_closed_lists_forget(retired->objects.span.start, retired->objects.span.end);
}

const char *esi_retired_unload(struct esi_retired *retired)
{
    uint32_t before = esi_uninterrupted_lock(&list.lock);
    struct esi_retired **link = &list.newest;
    for (; *link != retired; link = &(*link)->older)
        esi_assert(*link);
    *link = retired->older;
    esi_uninterrupted_unlock(&list.lock, before);
    esi_retired_count--;
    esi_retired_size_bytes -= retired->objects.size_bytes;
    if (retired->objects.span.end)
        esi_closes((const void *)retired->objects.span.start);
    const char *obstacle = esi_module_unload(&retired->objects);
    esi_free((void *)retired->parts);
    esi_free(retired);
    return obstacle;
}

bool esi_retired_has(const void *address)
{
    return esi_origin_retired_at((uintptr_t)address);
}

const struct esi_part *esi_retired_part_of(const void *what)
{
    const struct esi_part *part = NULL;
    if (!esi_retired_has(what))
        return NULL;
    uint32_t before = esi_uninterrupted_lock(&list.lock);
    const struct esi_retired *retired = list.newest;
    while (retired && !esi_span_has(retired->objects.span, (uintptr_t)what))
        retired = retired->older;
    for (size_t i = 0; retired && i < retired->part_count && !part; i++)
        if (retired->parts[i]->what == what)
            part = retired->parts[i];
    esi_uninterrupted_unlock(&list.lock, before);
    return part;
}
