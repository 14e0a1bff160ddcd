/* upgrade/canary/tally.h - counts the outcomes of one kind of a listener's work in both versions, and the evidence that
 * they give. The functions have no clock and no lock. */
#ifndef UPGRADE_CANARY_TALLY_H
#define UPGRADE_CANARY_TALLY_H

#include "upgrade/canary/routing_table.h"
#include "upgrade/canary/sticky_users.h"

enum { ESI_SPLIT_KINDS = ESI_SPLIT_PROBE + 1 }; /* each is compared by itself */
enum { ESI_TALLY_OUTCOMES = ESI_SPLIT_CANCEL - ESI_SPLIT_OK, ESI_SEEN_SETS = 256, ESI_SEEN_WAYS = 16 };

/* One client may fail again and again in whichever version it has got, so it counts as evidence only once. */
struct esi_symptom {
    double evidence;                             /* verdict.h */
    uint32_t seen[ESI_SEEN_SETS][ESI_SEEN_WAYS]; /* a cache of the latest clients */
};

struct esi_tally {
    struct {
        int64_t outcomes[ESI_TALLY_OUTCOMES], times[ESI_TIME_CLASSES];
    } step[ESI_SIDES];
    int64_t total_outcomes[ESI_SIDES][ESI_TALLY_OUTCOMES];
    struct esi_symptom failure, delay;
    int64_t delay_ns; /* a longer time is a delay */
    struct esi_sticky_users users;
};

/* The crashes have no times. */
struct esi_tally_figures {
    struct esi_figures step[ESI_SIDES];
    struct esi_figures total[ESI_SIDES];     /* of all steps, without the latency */
    double failure_evidence, delay_evidence; /* of all steps; work at 100 % gives none */
    bool users_confirm_crashes;
};

/* `tally` is zeroed. */
void esi_tally_init(struct esi_tally *tally);

void esi_tally_begin_step(struct esi_tally *tally);

/* `time_ns` -1: it is not known. */
void esi_tally_add(struct esi_tally *tally, const struct esi_split_client *client,
                   enum esi_split_event outcome, int64_t time_ns);

/* Returns the figures, and derives from them what counts as a delay from now on. */
struct esi_tally_figures esi_tally_read(struct esi_tally *tally);

#endif
