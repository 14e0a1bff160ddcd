/* update.c - the functions of engset/metrics.h that find and change a series. */
#include <float.h>
#include <math.h>
#include "base/log.h"
#include "base/uninterrupted.h"
#include "metrics/cells.h"
#include "metrics/registry.h"

/* They are in no list, so their values are never shown. */
static struct esi_family refused_family;
static struct esi_series refused_series = {.family = &refused_family, .cell = ESI_CELL_UNREAD};

/* It runs while a module is loaded, perhaps before the log is set up. So only the first use reports a refusal. */
void esi_metric_declare(struct esi_metric *metric)
{
    struct esi_family *family = NULL;
    const char *error = esi_family_get(metric, &family);
    if (!error)
        __atomic_store_n(&metric->family, family, __ATOMIC_SEQ_CST);
}

static struct esi_family *metric_resolve(struct esi_metric *metric)
{
    struct esi_family *family = &refused_family;
    const char *error = esi_family_get(metric, &family);
    const void *before = __atomic_exchange_n(&metric->family, family, __ATOMIC_SEQ_CST);
    if (error && !before)
        esi_log(ESI_LOG_ERROR, "the metric %s is rejected, and its updates are dropped: %s", metric->name,
                error);
    return family;
}

/* noinline: its callers log, and must not keep the address of a thread-local variable meanwhile. */
static __attribute__((noinline)) void cell_count(uint32_t cell)
{
    esi_cell_add(cell, 1);
}

static void family_note_overflow(struct esi_family *family)
{
    cell_count(ESI_CELL_OVERFLOWED);
    if (family->has_warned)
        return;
    const bool has_warned = atomic_exchange(&family->has_warned, true);
    if (!has_warned)
        esi_log(ESI_LOG_WARNING,
                "the metric %s has reached the limit of series (%d for a metric, %d for the program): new "
                "values of its labels count as \"(overflow)\". Give the labels fewer values",
                family->declared.name, ESI_FAMILY_SERIES_MAX, ESI_SERIES_MAX);
}

/* Counts a search that has not found a series of its own. Returns the series to update. */
static inline struct esi_series *series_check(struct esi_family *family, struct esi_series *series)
{
    if (!series) {
        cell_count(ESI_CELL_DROPPED);
        return &refused_series;
    }
    if (series == family->fallback && family->declared.label_count > 0)
        family_note_overflow(family);
    return series;
}

static __attribute__((noinline)) struct esi_series *
metric_search(struct esi_metric *metric, struct esi_family *family, const char *const *values)
{
    if (!family)
        family = metric_resolve(metric);
    struct esi_series *series = family == &refused_family ? NULL : esi_series_get(family, values);
    return series_check(family, series);
}

void *esi_metric_series(struct esi_metric *metric, const char *const *values)
{
    struct esi_family *family = __atomic_load_n(&metric->family, __ATOMIC_SEQ_CST);
    struct esi_series *only = family && family->declared.label_count == 0 ? family->fallback : NULL;
    return only ? only : metric_search(metric, family, values);
}

void *esi_metric_reuse(struct esi_metric *metric, void *old, const char *const *values)
{
    struct esi_family *family = metric_resolve(metric);
    struct esi_series *series = family == &refused_family ? NULL : esi_series_reuse(family, old, values);
    return series_check(family, series);
}

void es_counter_add(es_counter *counter, double amount)
{
    const struct esi_series *series = (void *)counter;
    if (__builtin_expect(amount >= 0 && amount <= DBL_MAX, 1))
        esi_cell_add(series->cell, amount);
    else
        cell_count(ESI_CELL_DROPPED);
}

void es_gauge_set(es_gauge *gauge, double value)
{
    struct esi_series *series = (void *)gauge;
    if (isfinite(value))
        atomic_store_explicit(&series->gauge, value,
                              memory_order_relaxed); /* relaxed: a figure to be shown */
    else
        cell_count(ESI_CELL_DROPPED);
}

void es_gauge_add(es_gauge *gauge, double amount)
{
    struct esi_series *series = (void *)gauge;
    if (!isfinite(amount)) {
        cell_count(ESI_CELL_DROPPED);
        return;
    }
    double before = series->gauge;
    while (!atomic_compare_exchange_weak(&series->gauge, &before, before + amount))
        continue;
}

void es_histogram_observe(es_histogram *histogram, double value)
{
    const struct esi_series *series = (void *)histogram;
    const struct esi_declaration *declared = &series->family->declared;
    const uint32_t sum_cell = series->cell;
    if (!isfinite(value)) {
        cell_count(ESI_CELL_DROPPED);
        return;
    }
    uint32_t bucket = 0;
    while (bucket < declared->bound_count && value > declared->bounds[bucket])
        bucket++;
    const uint32_t before = esi_uninterrupted_begin();
    esi_cell_add(sum_cell, value);
    esi_cell_add(sum_cell + 1 + bucket, 1);
    esi_uninterrupted_end(before);
}
