/* cluster/service/lease.h - decides which node runs a service. It has no clock and sends nothing: service.c
 * carries out the decisions. The model is models/lease.pml.
 *
 * Each node sends its status to all others, four times a lease and after each change. A status has the
 * sender's claim and its vote. It may be lost, late or repeated. No node compares the times of two clocks: a
 * status has a stamp by its sender's clock, and the others send that stamp back.
 *
 * I1  A vote binds the voter for 1.5 leases, or until the claim is withdrawn. A new voter is bound as long.
 * I2  A lease ends one lease after the last stamp for which a majority has voted. It is not renewed later.
 * I3  A claim is withdrawn only when no copy runs.
 * I4  A new claim gets a vote only if its number is above all for which the voter has voted.
 * I5  No number above `stored` is claimed or gets a vote. */
#ifndef CLUSTER_SERVICE_LEASE_H
#define CLUSTER_SERVICE_LEASE_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_LEASE_NODES_MAX = 15, ESI_LEASE_NO_NODE = -1 };

/* Each field of a status is from 0 to this, so that sums do not overflow. */
#define ESI_LEASE_VALUE_MAX (INT64_MAX / 2)

enum esi_lease_phase {
    ESI_LEASE_IDLE,
    ESI_LEASE_CLAIMING,
    ESI_LEASE_RUNNING,  /* the copy is to run. From here on this node is the holder */
    ESI_LEASE_STOPPING, /* the copy is to stop, and to be killed at `expires_ns` */
    ESI_LEASE_OFFERING, /* the copy has stopped, and its state is to be sent to `successor` */
    ESI_LEASE_PHASES
};

enum {
    ESI_STATUS_HOLDS = 1,
    ESI_STATUS_FREE = 2,             /* the sender's vote is not bound */
    ESI_STATUS_ELIGIBLE = 4,         /* it is in contact with a majority, and would run the copy */
    ESI_STATUS_STEADY = 8,           /* for 1.5 leases it has been eligible, and that majority has voted */
    ESI_STATUS_REPLY = 16,           /* this status gets no reply */
    ESI_STATUS_VOTES = 32,           /* the sender is no longer new, and does not abstain */
    ESI_STATUS_STARTING = 64,        /* its copy is in its init */
    ESI_STATUS_LEAVES = 128,         /* it is drained, or stops in order */
    ESI_STATUS_KNOWS_FORMAT_2 = 256, /* of entities; always set, since Engset 0.8.0 waits for it */
};

/* A number that is 0 means none. */
struct esi_lease_status {
    int64_t flags;
    int64_t incarnation, stamp_ns;     /* the stamps of an incarnation rise */
    int64_t echo_incarnation, echo_ns; /* of the receiver's last status */
    int64_t claim;                     /* the number that the sender claims or holds */
    int64_t vote, vote_ns;             /* the number and stamp of the receiver's claim that has its vote */
    int64_t highest;                   /* the highest number for which it has voted */
    int64_t latest;                    /* of the latest copy that it knows of */
    int64_t state;                     /* of the copy whose state it has */
    int64_t released;                  /* of the lease that it has given up before its end, after `echo_ns` */
};

struct esi_lease {
    /* The caller sets these, and zeroes the others, before esi_lease_init(). */
    int count, self;
    int64_t lease_ns, hand_over_ns;
    int64_t incarnation; /* differs at each start */
    int64_t highest; /* after a restart: at least its last value, if the numbers must not rely on clocks */

    /* The caller may change these before each decision. */
    int64_t stored;   /* the `highest` with which this node would restart; 0: no limit */
    bool is_starting; /* the copy is in its init */
    bool is_impaired; /* this node is not steady: it runs the copy only if no steady one can */

    enum esi_lease_phase phase;
    int successor; /* the node to which the service moves */
    int64_t claim, expires_ns;
    int64_t wait_until_ns; /* IDLE: for the next claim; CLAIMING: for votes; OFFERING: for the successor */
    int64_t seen, latest;  /* the highest number of any claim, and of any copy */
    int64_t stamp_ns, beat_ns, sent_flags;
    bool is_eligible;
    int64_t steady_ns; /* from when it is steady; 0: it lacks the voters */
    int64_t new_until_ns, rest_until_ns, abstain_until_ns;
    bool awaits_disk; /* the next number is above `stored` */
    bool is_drained, is_leaving;
    bool must_move; /* the next move does not wait for the end of a back-off */
    int64_t state, state_until_ns;
    bool is_state_released;  /* the next copy here may have it */
    bool is_state_delivered; /* the successor may use the last one */
    struct esi_lease_release {
        int64_t number, until_ns;          /* it is repeated for so long, */
        int64_t echo_incarnation, echo_ns; /* with the echo of the moment of the release */
    } release;
    struct esi_lease_move { /* the last one from this node */
        int node;
        bool is_on_trial;
        int64_t state;   /* that was offered */
        int64_t good_ns; /* from when it has succeeded; 0: no later copy runs */
    } move;
    int64_t failed_moves;
    unsigned replies; /* a bit for each node that is to get one */
    struct esi_lease_vote {
        int node;
        int64_t incarnation, number, stamp_ns, until_ns;
    } vote;
    struct esi_lease_peer {
        struct esi_lease_status status; /* its last one */
        int64_t contact_until_ns;       /* messages get through in both directions */
        int64_t vote_ns;                /* the last stamp of `claim` for which it has voted */
        int failures;                   /* of moves to it, in a row */
        int64_t back_off_until_ns;
    } peers[ESI_LEASE_NODES_MAX];
};

/* `is_alone`: no other OS process runs the service, so no earlier vote can be in force. */
void esi_lease_init(struct esi_lease *l, bool is_alone, int64_t now_ns);

/* ---- events: call esi_lease_decide() after each ---- */

void esi_lease_on_status(struct esi_lease *l, int from, const struct esi_lease_status *status,
                         int64_t now_ns);

/* A status has come from a node with another list, or with another lease, which is `lease_ns`. */
void esi_lease_on_mismatch(struct esi_lease *l, const struct esi_lease_status *status, int64_t lease_ns,
                           int64_t now_ns);

/* The state of the copy `number` has come. Returns whether to keep it, for as long as `l->state` is not 0. */
bool esi_lease_on_state(struct esi_lease *l, int64_t number, int64_t now_ns);

/* The copy has ended. The caller keeps a state that it has left for as long as `l->state` is not 0. */
void esi_lease_on_stopped(struct esi_lease *l, bool has_state, int64_t now_ns);

/* This node is to run no copy before `until_ns`. It still votes. */
void esi_lease_rest(struct esi_lease *l, int64_t until_ns);

/* A drained node votes, and moves its copy away as soon as there is a successor. It starts a copy only to save
 * a state that would be lost otherwise. */
void esi_lease_drain(struct esi_lease *l, bool is_drained);

/* Returns whether this node must undo its drain: no copy runs, and it is the first of a majority in which all
 * are drained or stop. */
bool esi_lease_must_undo_drain(const struct esi_lease *l, int64_t now_ns);

/* This node stops in order, and runs no more copy. Its copy gets a successor, if there is one. */
void esi_lease_leave(struct esi_lease *l);

/* In place of esi_lease_on_stopped(): the copy has failed before it could change the state that came from the
 * node `origin`. That state is offered as the copy's own, if possible to `origin`. */
void esi_lease_on_not_started(struct esi_lease *l, int origin, int64_t now_ns);

/* ---- decisions ---- */

struct esi_lease_plan {
    unsigned receivers; /* a bit for each node that is to get esi_lease_status_for() now */
    bool is_reply;
    int64_t next_ns; /* when to decide again */
};

/* Sets the phase. A new claim has at least the number `floor`. */
struct esi_lease_plan esi_lease_decide(struct esi_lease *l, int64_t now_ns, int64_t floor);

/* `to` may be ESI_LEASE_NO_NODE. */
struct esi_lease_status esi_lease_status_for(const struct esi_lease *l, const struct esi_lease_plan *plan,
                                             int to);

/* Returns the holder, as far as this node knows, or ESI_LEASE_NO_NODE. */
int esi_lease_holder(const struct esi_lease *l, int64_t now_ns);

/* Returns whether `node` is this one or in contact with it, and has all `flags`. */
bool esi_lease_node_has(const struct esi_lease *l, int node, int64_t flags, int64_t now_ns);

/* Returns the best other node that would run the copy, or ESI_LEASE_NO_NODE. It is one in a back-off only if
 * all are. */
int esi_lease_successor(const struct esi_lease *l, int64_t now_ns);

#endif
