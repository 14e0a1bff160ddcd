/* persistent.c - es_persistent_typed(): named memory that outlives the versions of a module. */
#include <engset/code.h>

#include <pthread.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "upgrade/load/persistent.h"

struct persistent {
    struct persistent *next;
    size_t size_bytes;
    uint64_t type_hash;
    _Alignas(16) char bytes[]; /* followed by the name */
};

static struct {
    pthread_mutex_t lock;
    struct persistent *newest;
} list = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct persistent *persistent_find(const char *name, size_t name_bytes, size_t size_bytes)
{
    struct persistent *p = list.newest;
    while (p && strcmp(p->bytes + p->size_bytes, name) != 0)
        p = p->next;
    if (p || size_bytes > SIZE_MAX / 2)
        return p;
    p = esi_alloc_zeroed(1, sizeof *p + size_bytes + name_bytes);
    if (!p)
        return NULL;
    p->next = list.newest;
    p->size_bytes = size_bytes;
    memcpy(p->bytes + size_bytes, name, name_bytes);
    list.newest = p;
    return p;
}

void *esi_persistent(const char *name, size_t size_bytes)
{
    size_t name_bytes = strlen(name) + 1; /* a wild pointer faults without the lock */
    uint32_t before = esi_uninterrupted_lock(&list.lock);
    struct persistent *p = persistent_find(name, name_bytes, size_bytes);
    esi_uninterrupted_unlock(&list.lock, before);
    if (!p)
        es_fail(ES_ENOMEM, "persistent: no memory for %s", name);
    else if (p->size_bytes != size_bytes)
        es_fail(ES_EINVAL, "persistent: %s has %zu bytes, not %zu: give the new type a new name", name,
                p->size_bytes, size_bytes);
    return p && p->size_bytes == size_bytes ? p->bytes : NULL;
}

/* The walk needs no lock: no entry is ever removed, and new ones are added at the head. */
void esi_persistent_each(void (*found)(const char *name, uint64_t *type_hash, void *context), void *context)
{
    uint32_t before = esi_uninterrupted_lock(&list.lock);
    struct persistent *p = list.newest;
    esi_uninterrupted_unlock(&list.lock, before);
    for (; p; p = p->next)
        found(p->bytes + p->size_bytes, &p->type_hash, context);
}
