/* query.c - the query `metrics`: the program's own metrics. A reply has no floats, so these are texts. */
#include <string.h>
#include "metrics/cells.h"
#include "metrics/registry.h"
#include "observe/metrics/exposition.h"
#include "observe/queries.h"

static void number_put(struct esi_query *q, const char *key, double value)
{
    char text[ESI_METRIC_NUMBER_BYTES];
    esi_exposition_number(text, value);
    esi_put_text(q, key, text);
}

/* The count is the sum of the buckets as they were read, so the two agree also during updates. */
static void histogram_put(struct esi_query *q, const struct esi_series *series)
{
    uint32_t cell = series->cell;
    int64_t count = 0;
    number_put(q, "sum", esi_cell_sum(cell++));
    esi_put_list(q, "buckets");
    for (size_t i = 0; i < series->family->declared.bound_count; i++) {
        count += (int64_t)esi_cell_sum(cell++);
        esi_put_int(q, NULL, count);
    }
    esi_put_end(q);
    esi_put_int(q, "count", count + (int64_t)esi_cell_sum(cell));
}

static void series_put(struct esi_query *q, const struct esi_series *series)
{
    const struct esi_declaration *declared = &series->family->declared;
    char key[ESI_SERIES_KEY_BYTES];
    const char *value = key;
    esi_series_copy_key(series, key);
    esi_put_object(q, NULL);
    esi_put_object(q, "labels");
    for (size_t i = 0; i < declared->label_count; i++) {
        esi_put_text(q, declared->labels[i], value);
        value += strlen(value) + 1;
    }
    esi_put_end(q);
    if (declared->type == ESI_METRIC_HISTOGRAM)
        histogram_put(q, series);
    else
        number_put(q, "value",
                   declared->type == ESI_METRIC_GAUGE ? series->gauge : esi_cell_sum(series->cell));
    esi_put_end(q);
}

static void family_put(struct esi_query *q, const struct esi_family *family)
{
    static const char *const types[] = {
        [ESI_METRIC_COUNTER] = "counter", [ESI_METRIC_GAUGE] = "gauge", [ESI_METRIC_HISTOGRAM] = "histogram"};
    const struct esi_declaration *declared = &family->declared;
    esi_put_object(q, NULL);
    esi_put_text(q, "name", declared->name);
    esi_put_text(q, "type", types[declared->type]);
    esi_put_text(q, "help", declared->help);
    esi_put_list(q, "bounds");
    for (size_t i = 0; i < declared->bound_count; i++)
        number_put(q, NULL, declared->bounds[i]);
    esi_put_end(q);
    esi_put_list(q, "series");
    for (const struct esi_series *series = family->first; series; series = series->next)
        series_put(q, series);
    esi_put_end(q);
    esi_put_end(q);
}

void esi_answer_metrics(struct esi_query *q)
{
    esi_put_int(q, "series", esi_series_count);
    esi_put_int(q, "series_max", ESI_SERIES_MAX);
    esi_put_int(q, "dropped", (int64_t)esi_cell_sum(ESI_CELL_DROPPED));
    esi_put_int(q, "overflowed", (int64_t)esi_cell_sum(ESI_CELL_OVERFLOWED));
    esi_put_list(q, "metrics");
    for (const struct esi_family *family = esi_families; family; family = family->next)
        family_put(q, family);
    esi_put_end(q);
}
