/* cluster/elastic/rules/member.h - decides what a member of an elastic service asks of the store, and which
 * shards it has. It has no clock and sends nothing: ../elastic.c carries out the decisions. The model is
 * models/members.pml.
 *
 * A *swap* is a commit of one row at its expected version. One request is under way at a time, but a swap
 * whose outcome is unknown may commit at any later time. A *timeline* stands for the history of commits that
 * a connection sees.
 *
 * I1  A lease ends one lease after a confirmed swap of the member's seat was sent. A shard stops a beat
 *     before that, and no renewal revives a shard whose lease has ended.
 * I2  A shard opens only by the member's own confirmed swap of the map, under a lease. That swap voids each
 *     late release.
 * I3  A member claims only a shard that is free, its own, or whose owner is missing from a seat loaded after
 *     the map. It releases only a shard that has stopped.
 * I4  A seat is emptied by a swap of the version that has been known for 1.5 of that seat's leases.
 * I5  After an error a member loads all rows before it swaps. It kills each shard that the map does not give
 *     to it, and all if its seat is lost. It then joins with a new id.
 * I6  A member swaps the map only if the map bears its timeline, or it has been on that timeline for 1.5 of
 *     the longest lease that it knows. A peer that renews on another server meanwhile restarts that wait, and
 *     ends its shards. */
#ifndef CLUSTER_ELASTIC_RULES_MEMBER_H
#define CLUSTER_ELASTIC_RULES_MEMBER_H

#include "cluster/elastic/rules/view.h"

enum esi_member_ask { ESI_ASK_NOTHING, ESI_ASK_LOAD, ESI_ASK_SWAP };

struct esi_member_request {
    enum esi_member_ask kind;
    int64_t sent_ns;
    uint8_t seats[ESI_SEATS / 8]; /* a load reads the map, and afterwards these seats */
    int row;                      /* this and the rest are of a swap */
    int64_t version;
    bool must_raise; /* the row's fence first, and write the new one into `bytes` */
    size_t size;
    uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX];
};

/* A member, and its dialogue with the store. */
struct esi_membership {
    struct esi_member member;
    struct esi_member_request request; /* that is under way */
    struct esi_member_status status;   /* the last one */

    uint8_t stale[ESI_SEATS / 8]; /* seats to load before they are used */
    bool is_map_stale;            /* a swap of it was refused */
    int64_t reported_version;     /* of the map: the highest that a peer has reported since the last load */
    int64_t fenced_versions
        [ESI_MEMBER_ROWS]; /* one more than the version at which the fence has refused a swap */
    uint8_t claimed[ESI_MAP_SHARDS_MAX / 8]; /* by the swap under way */
    int64_t seat_version, map_version;       /* as in a status */
    int64_t renew_ns, load_ns, survey_ns, send_ns;
    int64_t retry_ns, contend_ns; /* no request before the first; only renewals before the second */
    int failures, refusals;       /* in a row */
    bool must_send;
};

void esi_membership_init(struct esi_membership *s);

/* ---- events: call esi_membership_decide() after each ---- */

/* `status` has passed esi_member_status_is_valid(). Returns whether it is newer than the last one of its
 * seat. */
bool esi_membership_on_status(struct esi_membership *s, uint64_t node, const struct esi_member_status *status,
                              int64_t now_ns);
bool esi_member_status_is_valid(const struct esi_member_status *status);

/* The result of a load. `seats` is indexed by seat, and has those of the request. A store without timelines
 * has a new, negative one on each connection. The map has this member's number of shards. */
void esi_membership_on_loaded(struct esi_membership *s, int64_t timeline, const struct esi_shard_map *map,
                              const struct esi_seat *seats, int64_t now_ns);

/* The swap is confirmed, under `fence`. */
void esi_membership_on_swapped(struct esi_membership *s, int64_t fence, int64_t now_ns);

/* The swap was not made. `is_fenced`: its row has another fence. */
void esi_membership_on_refused(struct esi_membership *s, bool is_fenced, int64_t now_ns);

/* The request has failed, perhaps after its commit, and the connection is closed. */
void esi_membership_on_failed(struct esi_membership *s, int64_t now_ns);

/* Nothing runs in `shard` any more. */
void esi_membership_on_stopped(struct esi_membership *s, int shard);

/* ---- decisions ---- */

struct esi_member_plan {
    bool must_request; /* .request is new */
    bool must_send;    /* .status is new, for all other members */
    int64_t next_ns;   /* when to decide again */
};

/* Sets the phase of each shard. A new claim has at least the number `floor`. */
struct esi_member_plan esi_membership_decide(struct esi_membership *s, int64_t now_ns, int64_t floor);

#endif
