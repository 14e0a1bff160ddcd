/* engset/metrics.h - the program's own counters, gauges and histograms, for Prometheus and the dashboard.
 *
 *     ES_COUNTER(orders_total, "Orders that were taken.", "country");
 *     ...
 *     es_counter_add(orders_total("no"), 1);
 *
 * The values belong to the OS process, so they survive crashes, upgrades and the purge of a version. An
 * update is atomic, even if its process is killed. Any thread may update a metric, also before the node
 * starts; a signal handler may not. See docs/operations/logs.md. */
#ifndef ENGSET_METRICS_H
#define ENGSET_METRICS_H

#include <engset/base.h>
#include <stddef.h>

ES_BEGIN_DECLS

/* A series: a metric with one value for each label. It is valid until the OS process exits, so a program may
 * keep it, also in a state that is upgraded. That avoids the lookup of the labels. */
typedef struct es_counter es_counter;
typedef struct es_gauge es_gauge;
typedef struct es_histogram es_histogram;

/* `ES_COUNTER(name, "help", "label", ...);` at file scope declares a metric that only grows, with up to 6
 * labels. It defines the static function `es_counter *name(const char *value, ...)`, which has a parameter
 * for each label and returns the series, never NULL. The values are copied, and truncated to 128 bytes; NULL
 * counts as "".
 *
 * All declarations of a name refer to one metric, in any file and version. A declaration is rejected if its
 * type, labels or bounds differ from those of the first, if Prometheus would not accept it, or if its name
 * begins with engset_. Its first use then logs an error, and its updates are dropped.
 *
 * A metric has at most 5,000 series, and the program 20,000. Beyond that, new values share one series in
 * which each label is "(overflow)", and the log has a warning. */
#define ES_COUNTER(name, ...) ESI_METRIC(es_counter, ESI_METRIC_COUNTER, name, NULL, 0, __VA_ARGS__)

/* As ES_COUNTER(), for a value that goes up and down. */
#define ES_GAUGE(name, ...) ESI_METRIC(es_gauge, ESI_METRIC_GAUGE, name, NULL, 0, __VA_ARGS__)

/* As ES_COUNTER(), for a distribution. `bounds` are the upper bounds of 1 to 64 buckets, ascending and in
 * parentheses. As in Prometheus, a histogram counts as one series for each bound, and three more.
 *
 *     ES_HISTOGRAM(query_seconds, (0.001, 0.01, 0.1, 1), "Time of a query.", "table"); */
#define ES_HISTOGRAM(name, bounds, ...)                                     \
    static const double esi_bounds_##name[] = {ESI_METRIC_LIST bounds};     \
    ESI_METRIC(es_histogram, ESI_METRIC_HISTOGRAM, name, esi_bounds_##name, \
               sizeof esi_bounds_##name / sizeof(double), __VA_ARGS__)

/* Adds `amount`. An amount that is negative or not finite is dropped, and counted in
 * engset_metric_dropped_total. Any thread. */
ES_API void es_counter_add(es_counter *counter, double amount);

/* Set the gauge, or add to it. A number that is not finite is dropped and counted. Any thread. */
ES_API void es_gauge_set(es_gauge *gauge, double value);
ES_API void es_gauge_add(es_gauge *gauge, double amount);

/* Counts `value` in its bucket. A value that is not finite is dropped and counted. Any thread. */
ES_API void es_histogram_observe(es_histogram *histogram, double value);

/* Returns what `engset metrics` prints: the metrics of the runtime and of the program, as text of the type
 * "text/plain; version=0.0.4". The calling process owns it until es_free(). It waits while another thread
 * collects the values. In a simulated world the text has only the program's metrics. NULL: see
 * es_last_error().
 *   ES_ENOMEM
 *
 * Process only. */
ES_API char *es_metrics_text(void);

/* For the macros. */
enum { ESI_METRIC_COUNTER, ESI_METRIC_GAUGE, ESI_METRIC_HISTOGRAM };
struct esi_metric {
    void *family; /* the library's; atomic */
    const char *name;
    int type;
    const double *bounds;
    size_t bound_count;
    const char *texts[8]; /* the help, the labels, NULL */
    ESI_RESERVED(32);
};
ES_API void esi_metric_declare(struct esi_metric *metric);
ES_API void *esi_metric_series(struct esi_metric *metric, const char *const *values);

#ifdef __cplusplus
#define ESI_METRIC_CAST(type, pointer) static_cast<type *>(pointer)
#else
#define ESI_METRIC_CAST(type, pointer) (type *)(pointer)
#endif
#define ESI_METRIC_LIST(...)                                 __VA_ARGS__
#define ESI_METRIC_PICK(help, a, b, c, d, e, f, chosen, ...) chosen
#define ESI_METRIC_EACH(...)                                                                           \
    ESI_METRIC_PICK(__VA_ARGS__, ESI_METRIC_6, ESI_METRIC_5, ESI_METRIC_4, ESI_METRIC_3, ESI_METRIC_2, \
                    ESI_METRIC_1, ESI_METRIC_0, 0)
#define ESI_METRIC_0(type, none) none
#define ESI_METRIC_1(type, none) type esi_label_1
#define ESI_METRIC_2(type, none) ESI_METRIC_1(type, none), type esi_label_2
#define ESI_METRIC_3(type, none) ESI_METRIC_2(type, none), type esi_label_3
#define ESI_METRIC_4(type, none) ESI_METRIC_3(type, none), type esi_label_4
#define ESI_METRIC_5(type, none) ESI_METRIC_4(type, none), type esi_label_5
#define ESI_METRIC_6(type, none) ESI_METRIC_5(type, none), type esi_label_6
#define ESI_METRIC(series, type, name, bounds, bound_count, ...)                                         \
    static struct esi_metric esi_metric_of_##name = {NULL,        #name,         type, bounds,           \
                                                     bound_count, {__VA_ARGS__}, {0}};                   \
    static void __attribute__((constructor)) esi_declare_##name(void)                                    \
    {                                                                                                    \
        esi_metric_declare(&esi_metric_of_##name);                                                       \
    }                                                                                                    \
    static inline __attribute__((unused)) series *name(ESI_METRIC_EACH(__VA_ARGS__)(const char *, void)) \
    {                                                                                                    \
        const char *const esi_values[] = {ESI_METRIC_EACH(__VA_ARGS__)(, NULL)};                         \
        return ESI_METRIC_CAST(series, esi_metric_series(&esi_metric_of_##name, esi_values));            \
    }                                                                                                    \
    struct esi_metric_semicolon

ES_END_DECLS
#endif
