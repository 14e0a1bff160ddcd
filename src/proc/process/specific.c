/* proc/process/specific.c - es_set_specific() and es_get_specific().
 *
 * They stand in for pthread's keys, also under a lock, in an allocator and after fork(). So they never give up the
 * thread, and take their memory from malloc(). */
#include "proc/process/specific.h"

#include <stdlib.h>
#include "base/uninterrupted.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

struct specific {
    struct esi_map_node node;
    void *value;
};

/* Has the map of a thread outside the runtime. */
static pthread_key_t thread_key;
static _Atomic(bool) has_thread_key;

static struct specific *specific_find(const struct esi_map *map, const void *key)
{
    struct esi_map_node *node = esi_map_find(map, (struct esi_key){.a = (uintptr_t)key});
    return node ? ESI_CONTAINER_OF(node, struct specific, node) : NULL;
}

static void specific_free(struct esi_map *map, struct specific *specific)
{
    esi_map_remove(map, &specific->node);
    free(specific);
}

void esi_specifics_free(struct esi_map *map)
{
    while (map->root)
        specific_free(map, ESI_CONTAINER_OF(map->root, struct specific, node));
}

static es_err specific_set(struct esi_map *map, const void *key, void *value)
{
    struct specific *specific = specific_find(map, key);
    if (!value) {
        if (specific)
            specific_free(map, specific);
        return ES_OK;
    }
    if (!specific) {
        specific = malloc(sizeof *specific);
        if (!specific)
            return ES_ENOMEM;
        esi_map_insert(map, &specific->node, (struct esi_key){.a = (uintptr_t)key});
    }
    specific->value = value;
    return ES_OK;
}

/* ---- whose map ---- */

static void thread_map_free(void *map)
{
    esi_specifics_free(map);
    free(map);
}

static void thread_key_create(void)
{
    has_thread_key = pthread_key_create(&thread_key, thread_map_free) == 0;
}

static struct esi_map *thread_map_find(void)
{
    return has_thread_key ? pthread_getspecific(thread_key) : NULL;
}

/* NULL: no memory, here and below. */
static struct esi_map *thread_map_open(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, thread_key_create);
    struct esi_map *map = thread_map_find();
    if (map || !has_thread_key)
        return map;
    map = calloc(1, sizeof *map);
    const int error = pthread_setspecific(thread_key, map);
    if (!error)
        return map;
    free(map);
    return NULL;
}

static struct esi_map *process_map_open(struct esi_process *self)
{
    if (!self->extra && esi_enter_in_place()) {
        esi_process_extra(self);
        esi_leave();
    }
    return self->extra ? &self->extra->specifics : NULL;
}

/* relaxed: this thread has written `current`. */
static struct esi_process *specific_process(void)
{
    const struct esi_worker *w = esi_worker_now();
    return w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
}

/* ---- the public functions ---- */

es_err es_set_specific(const void *key, void *value)
{
    struct esi_process *self = specific_process();
    struct esi_map *map = self ? process_map_open(self) : thread_map_open();
    if (!map)
        return value ? ES_ENOMEM : ES_OK;
    const uint32_t before = esi_uninterrupted_begin();
    const es_err error = specific_set(map, key, value);
    esi_uninterrupted_end(before);
    return error;
}

void *es_get_specific(const void *key)
{
    const struct esi_process *self = specific_process();
    if (self && !self->extra)
        return NULL;
    const struct esi_map *map = self ? &self->extra->specifics : thread_map_find();
    const struct specific *specific = map ? specific_find(map, key) : NULL;
    return specific ? specific->value : NULL;
}
