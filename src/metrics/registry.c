/* registry.c - finds and adds metrics and series. It does not use esi_alloc(): they outlive a simulated world,
 * whose injected faults must not depend on the worlds before it. */
#include "metrics/registry.h"

#include <stdlib.h>
#include "base/assert.h"
#include "base/fnv.h"
#include "base/uninterrupted.h"
#include "metrics/cells.h"
#include "metrics/label.h"

enum { BUCKET_BITS = 14 };

struct key {
    uint32_t bucket, size;
    char bytes[ESI_SERIES_KEY_BYTES];
};

/* Guards the changes of the following, and of the families. Only the locks of malloc and of cells.c are taken
 * under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
_Atomic(struct esi_family *) esi_families;
_Atomic(uint32_t) esi_series_count;
static _Atomic(struct esi_series *) buckets[1 << BUCKET_BITS];
static uint32_t next_cell = ESI_CELL_FIRST_FREE;

/* How many series Prometheus sees for one of ours. A histogram has +Inf, _sum and _count beside its bounds. */
static uint32_t declaration_width(const struct esi_declaration *declared)
{
    return declared->type == ESI_METRIC_HISTOGRAM ? (uint32_t)declared->bound_count + 3 : 1;
}

/* The hash is FNV-1a, seeded with the family's address and spread by a multiplication. */
static void key_init(struct key *key, const struct esi_family *family, const char *const *values)
{
    size_t size = 0;
    for (size_t i = 0; i < family->declared.label_count; i++)
        size +=
            1 + esi_label_copy(key->bytes + size, ESI_METRIC_TEXT_MAX, values[i] ? values[i] : "", SIZE_MAX);
    const uint64_t hash = esi_fnv_add((uintptr_t)family, key->bytes, size);
    key->bucket = (uint32_t)(hash * UINT64_C(0x9e3779b97f4a7c15) >> (64 - BUCKET_BITS));
    key->size = (uint32_t)size;
}

static struct esi_series *series_find(const struct esi_family *family, const struct key *key)
{
    for (struct esi_series *series = buckets[key->bucket]; series; series = series->next_in_bucket)
        if (series->family == family && series->key_size == key->size &&
            memcmp(series->key, key->bytes, key->size) == 0)
            return series;
    return NULL;
}

static struct esi_series *series_add(struct esi_family *family, const struct key *key, bool is_reusable)
{
    struct esi_series *series = malloc(sizeof *series + (is_reusable ? sizeof key->bytes : key->size));
    if (!series)
        return NULL;
    *series = (struct esi_series){.family = family,
                                  .next_in_bucket = buckets[key->bucket],
                                  .cell = next_cell,
                                  .key_size = key->size,
                                  .is_reusable = is_reusable};
    memcpy(series->key, key->bytes, key->size);
    next_cell += declaration_width(&family->declared);
    esi_assert(next_cell <= ESI_CELLS);
    if (family->last)
        family->last->next = series;
    else
        family->first = series;
    family->last = series;
    if (!is_reusable)
        buckets[key->bucket] = series;
    return series;
}

/* Its capacity was reserved with the family. */
static struct esi_series *series_get_fallback(struct esi_family *family)
{
    const char *values[ESI_METRIC_LABELS_MAX];
    struct key key;
    for (size_t i = 0; i < ESI_METRIC_LABELS_MAX; i++)
        values[i] = "(overflow)";
    key_init(&key, family, values);
    struct esi_series *series = series_find(family, &key);
    family->fallback = series ? series : series_add(family, &key, false);
    return family->fallback;
}

/* Adds a series; beyond a limit, returns the fallback. */
static struct esi_series *series_add_if_fits(struct esi_family *family, const struct key *key,
                                             bool is_reusable)
{
    const uint32_t width = declaration_width(&family->declared);
    const bool fits =
        family->series_count + width <= ESI_FAMILY_SERIES_MAX && esi_series_count + width <= ESI_SERIES_MAX;
    if (!fits || family->declared.label_count == 0)
        return series_get_fallback(family);
    struct esi_series *series = series_add(family, key, is_reusable);
    if (series) {
        family->series_count += width;
        esi_series_count += width;
    }
    return series;
}

struct esi_series *esi_series_get(struct esi_family *family, const char *const *values)
{
    struct key key;
    key_init(&key, family, values); /* without the lock, so that a bad pointer ends only the caller */
    struct esi_series *fallback = family->fallback; /* first: once it is set, the search sees all series */
    struct esi_series *series = series_find(family, &key);
    if (series || fallback)
        return series ? series : fallback;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    series = series_find(family, &key);
    if (!series)
        series = series_add_if_fits(family, &key, false);
    esi_uninterrupted_unlock(&lock, before);
    return series;
}

static void series_restart(struct esi_series *series, const struct key *key)
{
    for (uint32_t i = 0; i < declaration_width(&series->family->declared); i++)
        esi_cell_clear(series->cell + i);
    series->key_size = key->size;
    memcpy(series->key, key->bytes, key->size);
}

struct esi_series *esi_series_reuse(struct esi_family *family, struct esi_series *old,
                                    const char *const *values)
{
    struct esi_series *series = old;
    struct key key;
    key_init(&key, family, values);
    const uint32_t before = esi_uninterrupted_lock(&lock);
    if (series && series->is_reusable)
        series_restart(series, &key);
    else
        series = series_add_if_fits(family, &key, true);
    esi_uninterrupted_unlock(&lock, before);
    return series;
}

void esi_series_copy_key(const struct esi_series *series, char out[static ESI_SERIES_KEY_BYTES])
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    memcpy(out, series->key, series->key_size);
    esi_uninterrupted_unlock(&lock, before);
}

static const char *family_get_locked(const struct esi_declaration *declared, struct esi_family **out)
{
    _Atomic(struct esi_family *) *end = &esi_families;
    for (struct esi_family *other; (other = *end); end = &other->next) {
        const char *conflict = esi_declaration_conflict(declared, &other->declared);
        if (conflict)
            return conflict;
        if (strcmp(declared->name, other->declared.name) == 0) {
            *out = other;
            return NULL;
        }
    }
    const uint32_t width = declaration_width(declared);
    if (esi_series_count + width > ESI_SERIES_MAX)
        return "the program already has 20,000 series; give the labels of other metrics fewer values";
    struct esi_family *family = calloc(1, sizeof *family);
    if (!family)
        return "there is no memory for it";
    family->declared = *declared;
    family->series_count = width;
    esi_series_count += width;
    if (declared->label_count == 0)
        series_get_fallback(family); /* so that it shows as 0. After a failure its next use tries again */
    *end = family;
    *out = family;
    return NULL;
}

const char *esi_family_get(const struct esi_metric *metric, struct esi_family **out)
{
    struct esi_declaration declared;
    const char *error = esi_declaration_read(metric, &declared);
    if (error)
        return error;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    error = family_get_locked(&declared, out);
    esi_uninterrupted_unlock(&lock, before);
    return error;
}

/* Another thread may have held the lock at the fork. */
static void registry_reset_lock(void)
{
    pthread_mutex_init(&lock, NULL);
}

__attribute__((constructor)) static void registry_register(void)
{
    (void)pthread_atfork(NULL, NULL, registry_reset_lock); /* only a forked child that counts needs it */
}
