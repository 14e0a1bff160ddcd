/* observe/query/cpu_usage.h - measures for a short time which processes use the processors. */
#ifndef OBSERVE_QUERY_CPU_USAGE_H
#define OBSERVE_QUERY_CPU_USAGE_H

#include "base/map.h"
#include "observe/query.h"

struct esi_cpu_usage {
    struct esi_map processes;
    int64_t duration_ns;
};

/* Takes about `duration_ms`. */
void esi_cpu_usage_measure(struct esi_query *query, int duration_ms, struct esi_cpu_usage *out);
void esi_cpu_usage_fini(struct esi_cpu_usage *usage);

/* Of one core. */
int64_t esi_cpu_usage_permille(const struct esi_cpu_usage *usage, es_pid pid);

#endif
