/* observe/doctor/sample.h - watches the processes of the node for some time. */
#ifndef OBSERVE_DOCTOR_SAMPLE_H
#define OBSERVE_DOCTOR_SAMPLE_H

#include "deadlock/report_text.h"
#include "observe/doctor/diagnose.h"
#include "observe/query.h"
#include "proc/schedule/blocked_calls.h"

enum { ESI_SUSPECTS_MAX = 1000, ESI_SAMPLED_CYCLES_MAX = 1000 };

struct esi_sampling {
    int64_t processes;
    int64_t processes_gained; /* the largest rise of their number */
    int64_t span_ms;          /* from the first sample to the last */
    size_t suspect_count, cycle_count;
    bool is_cut; /* there were more suspects */
    struct esi_suspect suspects[ESI_SUSPECTS_MAX];
    struct esi_cycle *cycles[ESI_SAMPLED_CYCLES_MAX];
    struct esi_blocked_tally blocked;
};

/* Takes `duration_ms`. NULL: the query has failed. */
struct esi_sampling *esi_sampling_new(struct esi_query *query, int64_t duration_ms);
void esi_sampling_free(struct esi_sampling **sampling);

#endif
