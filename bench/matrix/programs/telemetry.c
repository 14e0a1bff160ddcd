/* telemetry.c - logs lines with SIZE bytes of text, and updates metrics with SIZE series. */
#include <engset.h>
#include "timing.h"

enum { BURST = 500, DISABLED_LINES = 100, CORES = 2 };

ES_COUNTER(hits_total, "Hits.", "route", "status");

static es_counter **counters;
static long increments; /* of each process: so many that the idle core takes one of them */

static void measure_lines(const char *row, es_log_format format, const char *text)
{
    es_log_counts counts;
    es_must(es_log_add_file("file", ES_LOG_DEBUG, format, "lines.log"));
    while (repeats(row, BURST)) {
        for (int i = 0; i < BURST; i++)
            es_log_with(ES_LOG_NOTICE, ES_LOG_FIELDS({"peer", "192.0.2.1"}, {"path", "/a/path"}),
                        "answered %d: %s", i, text);
        es_must(es_log_flush(TIMEOUT_MS));
    }
    es_must(es_log_handler_counts("file", &counts));
    CHECK(counts.dropped == 0);
    es_must(es_log_remove_handler("file"));
    es_must(es_file_remove("lines.log"));
}

static void measure_log(void)
{
    char *text = es_alloc((size_t)size + 1);
    memset(text, 'x', (size_t)size);
    es_must(es_log_remove_handler("default"));
    es_log_set_level(ES_LOG_NOTICE);
    measure_lines("log_text", ES_LOG_TEXT, text);
    measure_lines("log_json", ES_LOG_JSON, text);
    while (repeats("log_disabled", DISABLED_LINES))
        for (int i = 0; i < DISABLED_LINES; i++)
            es_log(ES_LOG_DEBUG, "%d", i);
}

static void incrementer(void)
{
    for (long i = 0; i < increments; i++)
        es_counter_add(counters[i % size], 1);
}

static void measure_metrics(void)
{
    increments = per_row_ms(25000);
    counters = es_alloc((size_t)size * sizeof *counters);
    for (long i = 0; i < size; i++) {
        char route[32];
        snprintf(route, sizeof route, "/route/%ld", i);
        counters[i] = hits_total(route, "200");
        es_counter_add(counters[i], 1);
    }
    while (repeats("metric_by_label", 1))
        es_counter_add(hits_total("/route/0", "200"), 1);
    while (repeats("metric_scrape", 1))
        es_free(es_metrics_text());
    while (repeats("metric_two_cores", CORES * increments))
        es_par {
            for (int i = 0; i < CORES; i++)
                es_branch(incrementer);
        }
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    if (wants("log"))
        measure_log();
    if (wants("metric"))
        measure_metrics();
}
