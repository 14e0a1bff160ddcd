/* observe/doctor/rules.h - a set of rules that takes samples of its own while doctor watches the node. */
#ifndef OBSERVE_DOCTOR_RULES_H
#define OBSERVE_DOCTOR_RULES_H

#include "observe/doctor/finding.h"
#include "observe/doctor/sample.h"

/* All functions run on the query's thread. */
struct esi_rules {
    /* Returns the state for the other functions. NULL: no memory. */
    void *(*begin)(const struct esi_finding *finding, int64_t duration_ms);
    esi_sampling_step *step;
    /* Writes findings and notes, and calls esi_finding_examine(). Not called if the sampling has failed. It
     * may clear the diagnosis of a suspect that it explains better. */
    void (*report)(void *state, struct esi_finding *finding, struct esi_sampling *sampling);
    void (*end)(void *state);
    bool counts_waiters; /* its report finds out how many processes wait for each suspect */
};

#endif
