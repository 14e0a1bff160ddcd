/* metrics.c - declares the metrics. Their names have the reserved prefix, so none collides with a program's own. */
#include "sql/metrics.h"

static const double bounds[] = {0.0005, 0.002, 0.01, 0.05, 0.25, 1, 5};

/* The first reserved byte allows that prefix. */
static void *series_of(const char *database, int type, const char *name, const char *help)
{
    struct esi_metric metric = {.name = name, .type = type, .texts = {help, "database"}, .esi_reserved = {1}};
    if (type == ESI_METRIC_HISTOGRAM) {
        metric.bounds = bounds;
        metric.bound_count = sizeof bounds / sizeof *bounds;
    }
    return esi_metric_series(&metric, &database);
}

#define SERIES(type, name, help) series_of(database, ESI_METRIC_##type, "engset_sql_" name, help)

struct esi_sql_metrics esi_sql_metrics_of(const char *database)
{
    return (struct esi_sql_metrics){
        .size = SERIES(GAUGE, "connections_max", "The size of the pool."),
        .busy = SERIES(GAUGE, "connections_busy", "Connections with a statement or a transaction."),
        .waiting = SERIES(GAUGE, "waiting", "Queries that wait for a connection."),
        .rejections = SERIES(COUNTER, "rejections_total", "Queries that did not get a connection."),
        .connects = SERIES(COUNTER, "connects_total", "Attempts to open a connection."),
        .errors = SERIES(COUNTER, "errors_total", "Statements that have failed."),
        .timeouts = SERIES(COUNTER, "timeouts_total", "Statements that were cancelled."),
        .wait_seconds =
            SERIES(HISTOGRAM, "wait_seconds", "Time for which a query has waited for its connection."),
        .query_seconds = SERIES(HISTOGRAM, "query_seconds", "Time of a statement, without that wait."),
    };
}
