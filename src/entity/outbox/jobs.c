/* jobs.c - counts the jobs of one kind, and among them those that have started recently. */
#include "entity/outbox/jobs.h"

#include "base/assert.h"

enum {
    YOUNG_MS = 250,
    JOBS_MAX = 8192, /* each has a stack */
    PATIENT_MS = 600000,
    IMPATIENT_MS = 5000,
};

void esi_jobs_init(struct esi_jobs *jobs, int young_max)
{
    *jobs = (struct esi_jobs){.young_max = young_max};
    esi_list_init(&jobs->young);
}

static void jobs_age(struct esi_jobs *jobs, struct esi_job *job)
{
    esi_assert(jobs->young_count > 0);
    esi_list_remove(&job->in_young);
    jobs->young_count--;
}

int64_t esi_jobs_next_start_ms(struct esi_jobs *jobs, int64_t now_ms)
{
    if (jobs->count == JOBS_MAX)
        return ESI_NEVER;
    if (jobs->young_count < jobs->young_max)
        return now_ms;
    struct esi_job *oldest = ESI_CONTAINER_OF(jobs->young.next, struct esi_job, in_young);
    if (now_ms < oldest->begun_ms + YOUNG_MS)
        return oldest->begun_ms + YOUNG_MS;
    jobs_age(jobs, oldest);
    return now_ms;
}

/* Entities that hang can hold only half of the jobs for long. */
int64_t esi_jobs_timeout_ms(const struct esi_jobs *jobs)
{
    return jobs->count < JOBS_MAX / 2 ? PATIENT_MS : IMPATIENT_MS;
}

void esi_jobs_add(struct esi_jobs *jobs, struct esi_job *job, es_pid pid, int64_t now_ms)
{
    esi_assert(jobs->count < JOBS_MAX);
    esi_assert(jobs->young_count < jobs->young_max);
    job->begun_ms = now_ms;
    esi_map_insert(&jobs->all, &job->by_pid, (struct esi_key){pid.id, 0});
    esi_list_push_back(&jobs->young, &job->in_young);
    jobs->count++;
    jobs->young_count++;
}

void esi_jobs_remove(struct esi_jobs *jobs, struct esi_job *job)
{
    if (esi_list_is_linked(&job->in_young))
        jobs_age(jobs, job);
    esi_map_remove(&jobs->all, &job->by_pid);
    jobs->count--;
}

struct esi_job *esi_jobs_find(const struct esi_jobs *jobs, es_pid pid)
{
    struct esi_map_node *node = esi_map_find(&jobs->all, (struct esi_key){pid.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct esi_job, by_pid) : NULL;
}
