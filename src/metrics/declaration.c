/* declaration.c - checks, copies and compares the declarations of metrics.
 *
 * The rules are those of the text format of Prometheus. */
#include "metrics/declaration.h"

#include <math.h>
#include "metrics/label.h"

#define DIGITS    "0123456789"
#define NAME_RULE "1 to 128 ASCII letters, digits and _, and not begin with a digit or __"

static bool name_is_valid(const char *name)
{
    const size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_" DIGITS);
    if (length == 0 || length > ESI_METRIC_TEXT_MAX || name[length])
        return false;
    return !strchr(DIGITS, name[0]) && strncmp(name, "__", 2) != 0;
}

static const char *labels_read(const char *const *labels, struct esi_declaration *out)
{
    for (size_t i = 0; i < ESI_METRIC_LABELS_MAX && labels[i]; i++) {
        if (!name_is_valid(labels[i]))
            return "the name of a label must have " NAME_RULE;
        if (out->type == ESI_METRIC_HISTOGRAM && strcmp(labels[i], "le") == 0)
            return "the label le is reserved for the buckets";
        for (size_t k = 0; k < i; k++)
            if (strcmp(labels[k], labels[i]) == 0)
                return "two labels have the same name";
        memcpy(out->labels[out->label_count++], labels[i], strlen(labels[i]));
    }
    return NULL;
}

static const char *bounds_read(const struct esi_metric *metric, struct esi_declaration *out)
{
    if (metric->bound_count == 0 || metric->bound_count > ESI_METRIC_BOUNDS_MAX)
        return "a histogram must have 1 to 64 bounds";
    for (size_t i = 0; i < metric->bound_count; i++) {
        if (!isfinite(metric->bounds[i]) || (i > 0 && metric->bounds[i] <= metric->bounds[i - 1]))
            return "its bounds must be finite and ascending";
        out->bounds[out->bound_count++] = metric->bounds[i];
    }
    return NULL;
}

const char *esi_declaration_read(const struct esi_metric *metric, struct esi_declaration *out)
{
    *out = (struct esi_declaration){.type = metric->type};
    if (!name_is_valid(metric->name))
        return "its name must have " NAME_RULE;
    const bool is_of_engset = metric->esi_reserved[0]; /* one of our other libraries declares it */
    if (!is_of_engset && strncmp(metric->name, "engset_", strlen("engset_")) == 0)
        return "names that begin with engset_ are reserved for the runtime";
    memcpy(out->name, metric->name, strlen(metric->name));
    esi_label_copy(out->help, ESI_METRIC_HELP_MAX, metric->texts[0] ? metric->texts[0] : "", SIZE_MAX);
    const char *error = metric->type == ESI_METRIC_HISTOGRAM ? bounds_read(metric, out) : NULL;
    return error ? error : labels_read(metric->texts + 1, out);
}

static bool histogram_has_series(const struct esi_declaration *histogram, const char *name)
{
    const size_t length = strlen(histogram->name);
    if (histogram->type != ESI_METRIC_HISTOGRAM || strncmp(histogram->name, name, length) != 0)
        return false;
    const char *suffix = name + length;
    return strcmp(suffix, "_bucket") == 0 || strcmp(suffix, "_sum") == 0 || strcmp(suffix, "_count") == 0;
}

const char *esi_declaration_conflict(const struct esi_declaration *a, const struct esi_declaration *b)
{
    if (histogram_has_series(a, b->name) || histogram_has_series(b, a->name))
        return "a histogram NAME also takes NAME_bucket, NAME_sum and NAME_count; give it another name";
    if (strcmp(a->name, b->name) != 0)
        return NULL;
    bool is_same = a->type == b->type && a->bound_count == b->bound_count &&
                   memcmp(a->labels, b->labels, sizeof a->labels) == 0;
    for (size_t i = 0; is_same && i < a->bound_count; i++)
        is_same = !islessgreater(a->bounds[i], b->bounds[i]);
    return is_same ? NULL
                   : "another file or version has declared it with another type, other labels or other "
                     "bounds; give it another name";
}
