/* growth.c - takes the samples, and gives trend.c each series with the facts that may explain it. */
#include "observe/doctor/growth/growth.h"

#include <stdlib.h>
#include <sys/param.h>
#include "base/assert.h"
#include "observe/doctor/growth/census.h"
#include "observe/doctor/growth/leak_report.h"
#include "observe/doctor/growth/os_usage.h"
#include "table/catalog.h"

_Static_assert((int)ESI_STEPS == (int)ESI_TREND_SAMPLES, "each step takes one sample");

struct growth {
    struct esi_ledger ledger;
    struct esi_os_usage usage;
};

static void *growth_begin(const struct esi_finding *finding, int64_t duration_ms)
{
    (void)finding, (void)duration_ms;
    return calloc(1, sizeof(struct growth));
}

static bool growth_step(void *state, int step, int64_t elapsed_ms)
{
    struct growth *growth = state;
    struct esi_ledger *ledger = &growth->ledger;
    esi_assert(step < ESI_TREND_SAMPLES);
    ledger->sample = step;
    ledger->times_ms[step] = elapsed_ms;
    esi_census_take(ledger);
    esi_os_usage_read(&growth->usage, step == 0);
    esi_ledger_add(ledger, ESI_LEAK_THREADS, ESI_NODE_OWNER, 0, growth->usage.threads);
    esi_ledger_add(ledger, ESI_LEAK_MALLOC, ESI_NODE_OWNER, 0, growth->usage.heap_bytes);
    return !ledger->lacks_memory;
}

static int64_t growth_total_gain(const struct esi_ledger *ledger, int figure)
{
    int64_t gain = 0;
    for (const struct esi_account *account = NULL; (account = esi_ledger_next(ledger, figure, account));)
        gain += esi_trend_gain(account->samples);
    return MAX(gain, 0);
}

/* Returns how much heap the gains of the other figures may have taken. */
static int64_t growth_explained_bytes(const struct esi_ledger *ledger, bool is_resident)
{
    static const int64_t bytes_each[ESI_FIGURES] = {
        [ESI_LEAK_TABLES] = 2 * sizeof(struct esi_term_table),
        [ESI_LEAK_DESCRIPTORS] = 8192,
        [ESI_LEAK_ATOMS] = 512,
        [ESI_LEAK_THREADS] = 65536,
    };
    const struct esi_memory_gain gain = {
        .known_bytes = growth_total_gain(ledger, ESI_FIGURE_KNOWN_BYTES),
        .process_bytes = growth_total_gain(ledger, ESI_FIGURE_PROCESS_BYTES),
        .chunk_bytes = growth_total_gain(ledger, ESI_FIGURE_CHUNK_BYTES),
        .records = growth_total_gain(ledger, ESI_LEAK_TIMERS) + growth_total_gain(ledger, ESI_LEAK_MONITORS),
        .is_resident = is_resident,
    };
    int64_t bytes = esi_trend_heap_bytes(&gain);
    for (int figure = 0; figure < ESI_FIGURES; figure++)
        bytes += bytes_each[figure] * growth_total_gain(ledger, figure);
    return bytes;
}

static void growth_explain_processes(struct esi_leak_case *leak, struct esi_trend *trend)
{
    const struct esi_owner owner = leak->account->owner;
    const int64_t gain = esi_trend_gain(trend->samples);
    const int64_t claims = esi_ledger_gain(leak->ledger, ESI_FIGURE_CLAIMS, owner);
    const int64_t connected = MIN(claims, gain);
    if (connected)
        leak->closed_percent = esi_census_closed_percent(owner.value);
    const int64_t closed = connected * leak->closed_percent / 100;
    trend->in_use = connected - closed + esi_ledger_gain(leak->ledger, ESI_FIGURE_CALLERS, owner);
    trend->ending = gain - closed - esi_ledger_gain(leak->ledger, ESI_FIGURE_ABANDONED, owner);
}

static void growth_decide(struct esi_leak_case *leak, int64_t processes_gained, bool is_resident)
{
    const int64_t *samples = leak->account->samples;
    struct esi_trend trend = {.leak = leak->leak,
                              .samples = samples,
                              .times_ms = leak->ledger->times_ms,
                              .processes_gained = processes_gained};
    if (esi_trend_decide(&trend) == ESI_GROWTH_NONE)
        return;
    if (leak->leak == ESI_LEAK_PROCESSES) {
        growth_explain_processes(leak, &trend);
    } else if (leak->leak == ESI_LEAK_TIMERS) {
        const int64_t due =
            esi_ledger_get(leak->ledger, ESI_FIGURE_DUE, leak->account->owner)->samples[ESI_TREND_LAST];
        trend.ending = esi_trend_gain(samples) * due / samples[ESI_TREND_LAST];
    } else if (leak->leak == ESI_LEAK_MALLOC) {
        trend.explained = growth_explained_bytes(leak->ledger, is_resident);
        /* A freed entry stays resident, and the new one may come from the malloc() arena of another thread. */
        const struct esi_account *tables =
            esi_ledger_get(leak->ledger, ESI_FIGURE_TABLE_BYTES, ESI_NODE_OWNER);
        trend.replaced = is_resident ? tables->samples[ESI_TREND_LAST] : 0;
    }
    leak->verdict = esi_trend_decide(&trend);
}

static void growth_report(void *state, struct esi_finding *finding, struct esi_sampling *sampling)
{
    const struct growth *growth = state;
    const struct esi_ledger *ledger = &growth->ledger;
    const int64_t processes_gained = growth_total_gain(ledger, ESI_LEAK_PROCESSES);
    (void)sampling;
    for (int figure = 0; figure < ESI_LEAKS; figure++) {
        const bool needs_os = figure == ESI_LEAK_THREADS || figure == ESI_LEAK_MALLOC;
        if (needs_os && !esi_ledger_next(ledger, figure, NULL))
            continue;
        esi_finding_examine(finding, esi_leak_kind(figure));
        for (const struct esi_account *account = NULL;
             (account = esi_ledger_next(ledger, figure, account));) {
            struct esi_leak_case leak = {.ledger = ledger, .account = account, .leak = figure};
            growth_decide(&leak, processes_gained, growth->usage.is_resident);
            if (leak.verdict != ESI_GROWTH_NONE)
                esi_leak_report(finding, &leak);
        }
    }
}

static void growth_end(void *state)
{
    struct growth *growth = state;
    esi_ledger_fini(&growth->ledger);
    free(growth);
}

const struct esi_rules esi_growth_rules = {
    .begin = growth_begin, .step = growth_step, .report = growth_report, .end = growth_end};
