/* series.c - assigns a fixed number of metric series to the versions of canaries. */
#include "upgrade/canary/series.h"

#include <stdio.h>
#include <string.h>
#include "metrics/registry.h"
#include "upgrade/load/folder.h"

struct entry {
    char version[ESI_VERSION_BYTES]; /* "": it is unused */
    struct esi_canary_series series;
};

/* The most recently used one comes first. Like the series, the entries outlive a node. */
static struct entry entries[ESI_CANARY_VERSIONS_KEPT];

/* The metrics are declared at their first use, so a node without a canary has neither. */
static void entry_assign(struct entry *entry, const char *version)
{
    static const char *const outcomes[ESI_TALLY_OUTCOMES] = {"ok", "error", "timeout", "crash"};
    static const double bounds[] = {0.001, 0.005, 0.025, 0.1, 0.25, 1, 2.5};
    static struct esi_metric calls = {
        .name = "canary_calls_total",
        .type = ESI_METRIC_COUNTER,
        .texts = {"Requests and callbacks of a listener during a canary release.", "version", "outcome"}};
    static struct esi_metric seconds = {
        .name = "canary_call_seconds",
        .type = ESI_METRIC_HISTOGRAM,
        .bounds = bounds,
        .bound_count = sizeof bounds / sizeof *bounds,
        .texts = {"Latency of a listener during a canary release.", "version"}};
    struct esi_canary_series *series = &entry->series;
    for (int i = 0; i < ESI_TALLY_OUTCOMES; i++)
        series->calls[i] =
            esi_metric_reuse(&calls, series->calls[i], (const char *const[]){version, outcomes[i]});
    series->seconds = esi_metric_reuse(&seconds, series->seconds, &version);
    snprintf(entry->version, sizeof entry->version, "%s", version);
}

struct esi_canary_series esi_canary_series_get(const char *version)
{
    size_t index = 0;
    while (index < ESI_CANARY_VERSIONS_KEPT - 1 && strcmp(entries[index].version, version) != 0)
        index++;
    struct entry entry = entries[index];
    if (strcmp(entry.version, version) != 0)
        entry_assign(&entry, version);
    memmove(entries + 1, entries, index * sizeof *entries);
    entries[0] = entry;
    return entry.series;
}
