/* sql/metrics.h - the series of one database. docs/operations/commands.md lists them. */
#ifndef SQL_METRICS_H
#define SQL_METRICS_H

#include <engset/metrics.h>

struct esi_sql_metrics {
    es_gauge *size, *busy, *waiting;
    es_counter *rejections, *connects, *errors, *timeouts;
    es_histogram *wait_seconds, *query_seconds;
};

/* Any thread. */
struct esi_sql_metrics esi_sql_metrics_of(const char *database);

#endif
