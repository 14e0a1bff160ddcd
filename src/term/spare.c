/* spare.c - a few places for memory, under a lock. */
#include "term/spare.h"

#include <pthread.h>
#include "base/alloc.h"
#include "base/asan.h"
#include "base/fail.h"
#include "base/shadow.h"
#include "base/uninterrupted.h"
#include "platform/sanitize.h"

enum { PLACES = 8, LEAST = 128 << 10, MOST = 4 << 20 };

static struct {
    void *memory; /* NULL: the place is free */
    size_t room;
} spares[PLACES];

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* A guarded build keeps no spare memory. Its malloc() would fill the bytes, which the caller overwrites. */
static void *spare_alloc_guarded(size_t bytes, size_t *room)
{
    void *memory = esi_shadow.alloc(bytes, false);
    if (memory) {
        esi_shadow.set_kind(memory, ESI_KIND_MALLOC);
        *room = bytes;
    }
    return memory;
}

void *esi_spare_take(size_t bytes, size_t *room)
{
    void *memory = NULL;
    if (bytes < LEAST || bytes > MOST || esi_fail_is_armed())
        return NULL;
    if (esi_shadow_is_on())
        return spare_alloc_guarded(bytes, room);
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (int i = 0; i < PLACES && !memory; i++)
        if (spares[i].memory && spares[i].room >= bytes && spares[i].room / 2 <= bytes) {
            memory = spares[i].memory;
            *room = spares[i].room;
            spares[i].memory = NULL;
        }
    esi_uninterrupted_unlock(&lock, before);
    return memory;
}

bool esi_spare_put(void *memory, size_t room)
{
    bool is_kept = false;
    if (esi_asan_is_linked() || esi_shadow_is_on() || room < LEAST || room > MOST)
        return false;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (int i = 0; i < PLACES && !is_kept; i++)
        if (!spares[i].memory) {
            spares[i].memory = memory;
            spares[i].room = room;
            is_kept = true;
        }
    esi_uninterrupted_unlock(&lock, before);
    return is_kept;
}

void esi_spare_clear(void)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (int i = 0; i < PLACES; i++) {
        esi_free(spares[i].memory);
        spares[i].memory = NULL;
    }
    esi_uninterrupted_unlock(&lock, before);
}
