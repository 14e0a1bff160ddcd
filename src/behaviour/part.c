/* part.c - finds the parts that modules declare, and their current versions. */
#include "behaviour/part.h"

#include <pthread.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "behaviour/closed.h"
#include "proc/schedule/schedule.h"

const struct esi_version_hooks *_Atomic esi_version_hooks;

/* Newest first. `lock` guards the list and its links. Each part lies in its module, which may be closed. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_part *parts;

void esi_part_add(struct esi_part *part)
{
    esi_declares();
    uint32_t before = esi_uninterrupted_lock(&lock);
    part->next = parts;
    parts = part;
    esi_uninterrupted_unlock(&lock, before);
}

static bool part_is_within(const struct esi_part *part, uintptr_t start, uintptr_t end)
{
    return (uintptr_t)part >= start && (uintptr_t)part < end;
}

size_t esi_parts_within(uintptr_t start, uintptr_t end, struct esi_part **out, size_t most)
{
    size_t count = 0;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (struct esi_part *part = parts; part; part = part->next) {
        if (!part_is_within(part, start, end))
            continue;
        if (count < most)
            out[count] = part;
        count++;
    }
    esi_uninterrupted_unlock(&lock, before);
    return count;
}

const struct esi_part *esi_part_of(const void *what)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct esi_part *part = parts;
    while (part && part->what != what)
        part = part->next;
    esi_uninterrupted_unlock(&lock, before);
    return part;
}

const struct esi_part *esi_part_find(bool (*matches)(const struct esi_part *part, const void *context),
                                     const void *context)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct esi_part *part = parts;
    while (part && !matches(part, context))
        part = part->next;
    esi_uninterrupted_unlock(&lock, before);
    return part;
}

bool esi_part_exists(int kind, const char *name)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct esi_part *part = parts;
    while (part && (part->kind != kind || strcmp(part->name, name) != 0))
        part = part->next;
    esi_uninterrupted_unlock(&lock, before);
    return part != NULL;
}

/* A retired part has its own address as `current`. */
void esi_part_retire(struct esi_part *part)
{
    /* relaxed: a reader goes on under the lock. */
    __atomic_store_n(&part->current, part, __ATOMIC_RELAXED);
}

static __attribute__((noinline)) const void *part_find_current(const struct esi_part *retired)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct esi_part *part = parts;
    while (part &&
           (part->kind != retired->kind || strcmp(part->name, retired->name) != 0 || !esi_is_current(part)))
        part = part->next;
    const void *what = part ? part->what : retired->what;
    esi_uninterrupted_unlock(&lock, before);
    return what;
}

const void *esi_part_current(const struct esi_part *part)
{
    /* acquire: pairs with the release in upgrade/load/version.c, after the other version was loaded. */
    const void *current = __atomic_load_n(&part->current, __ATOMIC_ACQUIRE);
    if (!current)
        return part->what;
    return current == part ? part_find_current(part) : current;
}

const es_behaviour *esi_behaviour_begins(const es_behaviour *behaviour)
{
    const struct esi_version_hooks *hooks = esi_version_hooks;
    if (!hooks)
        return behaviour;
    behaviour = hooks->begins(esi_enter(), behaviour);
    esi_leave();
    return behaviour;
}

__attribute__((constructor(150))) static void part_register(void)
{
    static struct esi_closed_list list = {&lock, (void *)&parts, offsetof(struct esi_part, next), NULL};
    esi_closed_keep_clean(&list);
}
