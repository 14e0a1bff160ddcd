/* entity/outbox/jobs.h - limits the processes of one kind that call entities.
 *
 * The limit keeps a burst from flooding the store. A job that waits for a slow entity causes no load, so it soon stops
 * counting. Otherwise slow entities would delay all others. Call from: the process of alarm/alarms.h. */
#ifndef ENTITY_OUTBOX_JOBS_H
#define ENTITY_OUTBOX_JOBS_H

#include <engset/term.h>
#include "base/list.h"
#include "base/map.h"

#define ESI_NEVER INT64_MAX

/* A job without progress for so long is reported. */
enum { ESI_JOB_STALLED_MS = 10000 };

/* Times are monotonic. */
struct esi_job {
    struct esi_map_node by_pid;
    struct esi_list in_young;
    int64_t begun_ms;
};

struct esi_jobs {
    struct esi_map all;
    struct esi_list young; /* those that count for the limit, the oldest first */
    int count, young_count, young_max;
};

void esi_jobs_init(struct esi_jobs *jobs, int young_max);

/* Returns when the next job may start, unless one exits earlier: `now_ms`, a later time, or ESI_NEVER. */
int64_t esi_jobs_next_start_ms(struct esi_jobs *jobs, int64_t now_ms);

/* Returns the timeout for the calls of the next job. It is long, because a retry loses its place at a busy entity. */
int64_t esi_jobs_timeout_ms(const struct esi_jobs *jobs);

void esi_jobs_add(struct esi_jobs *jobs, struct esi_job *job, es_pid pid, int64_t now_ms);
void esi_jobs_remove(struct esi_jobs *jobs, struct esi_job *job);

/* NULL: `pid` is none of them. */
struct esi_job *esi_jobs_find(const struct esi_jobs *jobs, es_pid pid);

#endif
