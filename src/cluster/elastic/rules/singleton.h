/* cluster/elastic/rules/singleton.h - turns the one shard of an elastic ES_SERVICE() into the phases of its
 * copy, and decides which copy gets a state. Its functions are the counterparts of those in
 * cluster/service/lease.h. The model is models/member_state.pml.
 *
 * A copy that moves keeps its shard until the successor has confirmed the state, so that the successor claims
 * first.
 *
 * S1  A state is valid only for the claim that follows its copy's in the map. So two members may have it, and
 *     one uses it.
 * S2  A state does not outlast its timeline, since a new server may have lost a claim. */
#ifndef CLUSTER_ELASTIC_RULES_SINGLETON_H
#define CLUSTER_ELASTIC_RULES_SINGLETON_H

#include "cluster/elastic/rules/member.h"
#include "cluster/service/lease.h"

/* All zero at first, but for `successor`, which is ESI_NO_SEAT. */
struct esi_singleton {
    /* The caller may change these before each decision. */
    int64_t hand_over_ns;
    bool is_drained;
    bool is_resting;    /* this node runs no copy */
    bool moves_at_rest; /* the copy that stops for that gets a successor */

    enum esi_lease_phase phase; /* never CLAIMING */
    int successor;
    int64_t claim, expires_ns;
    int64_t state; /* the number of the copy whose state this node has; 0: none */
    int64_t state_timeline;
    int64_t until_ns; /* OFFERING: of the wait for the successor; IDLE: of the state */
    bool is_state_delivered;
    int64_t saving_until_ns; /* a move has failed, so this node runs the copy although it is drained */
    int failures;            /* of moves, since the drain began */
    int64_t failed_moves;
};

void esi_singleton_drain(struct esi_singleton *o, bool is_drained);

/* The state of the copy `number` has come from a member on `timeline`. Returns whether to keep it, for as
 * long as `o->state` is not 0. */
bool esi_singleton_on_state(struct esi_singleton *o, const struct esi_member *m, int64_t number,
                            int64_t timeline, int64_t now_ns);

/* The copy has ended. The caller keeps a state that it has left for as long as `o->state` is not 0. */
void esi_singleton_on_stopped(struct esi_singleton *o, struct esi_membership *s, bool has_state,
                              int64_t now_ns);

/* Instead of that: the copy has failed before it could change the state that came from the seat `origin`. */
void esi_singleton_on_not_started(struct esi_singleton *o, struct esi_membership *s, int origin,
                                  int64_t now_ns);

/* Call these before and after each esi_membership_decide(). */
void esi_singleton_prepare(struct esi_singleton *o, struct esi_membership *s, int64_t now_ns);
void esi_singleton_follow(struct esi_singleton *o, const struct esi_member *m, int64_t now_ns);

#endif
