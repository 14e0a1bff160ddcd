/* metrics/registry.h - the program's metrics and their series. A metric with all its series is a family.
 *
 * All functions, and walks through the lists, may run at the same time in any threads. A search takes no lock.
 *
 * I1  Nothing is ever removed or freed.
 * I2  An addition takes effect with the store of a pointer, seq_cst. The plain fields that readers use do not
 *     change afterwards, except the key of a reusable series. That is in no bucket, and its key is read and
 *     written under the lock.
 * I3  A family has at most one series for a key. The owner of reusable series ensures that for them. */
#ifndef METRICS_REGISTRY_H
#define METRICS_REGISTRY_H

#include <stdatomic.h>
#include <stdint.h>
#include "metrics/declaration.h"

enum {
    ESI_FAMILY_SERIES_MAX = 5000,
    ESI_SERIES_KEY_BYTES = ESI_METRIC_LABELS_MAX * (ESI_METRIC_TEXT_MAX + 1)
};

struct esi_series {
    char before_gauge[56];
    _Atomic(double) gauge; /* in a cache line that no search reads */
    char after_gauge[56];
    const struct esi_family *family;
    _Atomic(struct esi_series *) next;
    struct esi_series *next_in_bucket;
    uint32_t cell; /* a histogram has several: the sum, and then each bucket, with that for +Inf */
    uint32_t key_size;
    bool is_reusable;
    char key[]; /* the values of the labels, each with its NUL */
};

struct esi_family {
    _Atomic(struct esi_family *) next;
    _Atomic(struct esi_series *) first;
    /* The only series of a metric without labels, or that for values beyond the limit; NULL: not yet needed. */
    _Atomic(struct esi_series *) fallback;
    _Atomic(bool) has_warned;
    struct esi_series *last; /* under the lock, as is the next */
    uint32_t series_count;
    struct esi_declaration declared;
};

/* In the order of their declarations. */
extern _Atomic(struct esi_family *) esi_families;

/* Counts towards ESI_SERIES_MAX, with the fallback of each family. */
extern _Atomic(uint32_t) esi_series_count;

/* Finds or adds the family. Returns why it is refused, or NULL. */
const char *esi_family_get(const struct esi_metric *metric, struct esi_family **out);

/* Finds or adds the series; beyond a limit, the fallback. NULL: no memory. */
struct esi_series *esi_series_get(struct esi_family *family, const char *const *values);

/* As esi_metric_reuse(). NULL: no memory. */
struct esi_series *esi_series_reuse(struct esi_family *family, struct esi_series *old,
                                    const char *const *values);

void esi_series_copy_key(const struct esi_series *series, char out[static ESI_SERIES_KEY_BYTES]);

/* As esi_metric_series(), for a counter or histogram whose label values follow each other without end. `old` is NULL
 * or an earlier result, which nothing updates meanwhile. That series gets the new values, and starts again at 0. The
 * lookup of labels does not find it. */
void *esi_metric_reuse(struct esi_metric *metric, void *old, const char *const *values);

#endif
