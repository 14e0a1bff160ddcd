/* cluster/elastic/rules/view.h - what a member knows of the store and of the other members, and what follows
 * from that.
 *
 * It has two sources. The *rows* that the member has loaded itself decide who may hold a shard. The
 * *statuses* that members send each other decide only where calls go, who gives up a shard, and when to load.
 * A status may be lost, late or repeated. Members are named by their seats. L is the lease, and a *beat* is
 * L/4. */
#ifndef CLUSTER_ELASTIC_RULES_VIEW_H
#define CLUSTER_ELASTIC_RULES_VIEW_H

#include "cluster/elastic/rules/rows.h"

enum { ESI_BEATS = 4, ESI_EVICTIONS_KEPT = 8 };

enum {
    ESI_MEMBER_LEASED = 1,   /* the sender has a lease, and a connection to the store */
    ESI_MEMBER_ELIGIBLE = 2, /* it also takes shards */
    ESI_MEMBER_SETTLED = 4,  /* it may swap the map */
    ESI_MEMBER_SHORT = 8,    /* it has less than its share */
    ESI_MEMBER_DRAINED = 16,
    ESI_MEMBER_IMPAIRED = 32, /* its writers lack the store */
    ESI_MEMBER_LEFT = 64,     /* this is the last status of its id */
};

struct esi_member_status {
    int64_t seat, id, order, lease_ms;
    int64_t serial; /* rises */
    int64_t flags;
    int64_t timeline;
    int64_t seat_version, map_version; /* of its last swaps that were confirmed on that timeline; 0: none */
    int64_t latest;                    /* the highest lease number that it knows of */
    int64_t state;                     /* the number of the copy whose state it has: singleton.h */
    uint8_t heard[ESI_SEATS / 8];      /* the seats whose statuses reach it */
    uint8_t served[ESI_MAP_SHARDS_MAX / 8];
};

enum esi_member_phase {
    ESI_MEMBER_OUTSIDE,
    ESI_MEMBER_JOINING, /* its id may be in `self` */
    ESI_MEMBER_SEATED,
    ESI_MEMBER_LEAVING, /* its id may have left `self` */
    ESI_MEMBER_PHASES
};

enum esi_shard_phase {
    ESI_SHARD_CLOSED,
    ESI_SHARD_OPEN,
    ESI_SHARD_STOPPING, /* what runs there is to stop, and to be killed at `expires_ns` */
};

struct esi_member_shard {
    enum esi_shard_phase phase;
    int64_t number, expires_ns; /* unless it is closed */
    int holder;                 /* the seat that serves it, or ESI_NO_SEAT */
    bool is_surplus;            /* this member gives it away, and no other has taken it yet */
    int64_t free_since_ns;      /* 0: it is not free */
};

struct esi_member_peer {
    struct esi_seat seat; /* as last loaded or swapped */
    int64_t watched_version, watched_since_ns;
    int unheard_renewals; /* in a row, while it outranks this member */

    struct esi_member_status status; /* the last one; it may be of another id than `seat` */
    uint64_t node;                   /* its sender, for the caller */
    int64_t received_ns;             /* 0: there is none */
};

/* What the caller wants. It may change all of this before each decision. */
struct esi_member_intent {
    char name[ESI_SEAT_NAME_BYTES];
    bool is_prepared; /* it may become eligible. False does not end an eligibility */
    bool is_starting; /* its application does not run yet */
    bool is_drained;  /* it gives its shards to others */
    bool is_resting;  /* it stops its shards, whether another can take them or not */
    bool must_leave;  /* it rests, and then empties its seat. Without a seat it only follows the statuses */
    bool is_impaired; /* its writers lack the store */
    int64_t state;    /* as in a status */
    int64_t stay_until_ns; /* a rest may wait this long for the time when its shards can be claimed */
};

struct esi_member {
    /* The caller sets these, and zeroes the others, before esi_member_init(). It owns the array. */
    int shard_count;
    struct esi_member_shard *shards;
    bool is_singleton; /* a shard is never surplus */
    int64_t lease_ns;
    int64_t id; /* random, from 1 to ESI_MEMBER_VALUE_MAX */
    struct esi_member_intent intent;

    enum esi_member_phase phase;
    int self; /* ESI_NO_SEAT while it is outside */
    int64_t order;
    int64_t expires_ns;  /* of its lease */
    int64_t progress_ns; /* its last confirmed renewal; without a seat, its last load */

    bool is_connected; /* it has loaded all rows since the last error */
    bool has_surveyed; /* it has loaded all rows since it has joined */
    int64_t timeline, timeline_since_ns;
    int64_t waiting_since_ns, former_lease_ns; /* for a new timeline; the longest lease on the earlier one */
    int64_t foreign_renewal_ns; /* when a peer has reported one on another server; 0: none has */
    int64_t split_until_ns;     /* two servers confirm commits */
    int split_seat;

    struct esi_member_peer peers[ESI_SEATS]; /* also this member's own seat */
    struct esi_shard_map map;
    uint8_t gone[ESI_SEATS / 8]; /* owners in `map` that a later load has found missing from their seats */
    int64_t latest;
    int64_t claimed_after; /* the last number in the map that its last claim has replaced */

    /* Of placement.h. */
    bool is_eligible, is_outranked;
    bool is_admitted;       /* at some time under this id, it was prepared and heard all eligible members */
    bool has_been_eligible; /* under any id */
    bool is_staying;        /* it is to rest, but keeps its shards for now */
    int share;
    int64_t impaired_since_ns, resting_since_ns;

    int held_count, unheld_count; /* shards that are not closed here; those without a holder */
    bool has_been_complete;       /* each shard has had a holder at one time */
    bool has_lacked_lease;        /* since it last could swap the map */
    int64_t lapses;               /* how often shards have stopped for lack of a renewal */
    int64_t eviction_count;
    struct esi_eviction {
        int64_t at_ns;
        bool is_own;
        char name[ESI_SEAT_NAME_BYTES];
    } evictions[ESI_EVICTIONS_KEPT]; /* a ring: the next one replaces that at `eviction_count` */
};

/* Returns 1.5 leases. The half is for clocks that drift, and for a kill that is late. */
int64_t esi_view_wait_ns(int64_t lease_ns);

/* Returns whether this member has a lease with more than a beat left. */
bool esi_view_has_lease(const struct esi_member *m, int64_t now_ns);

/* Returns the longest lease of the seats that are taken, or this member's own. */
int64_t esi_view_longest_lease_ns(const struct esi_member *m);

/* Returns from when this member may swap the map: no lease of an earlier timeline lasts then. */
int64_t esi_view_settled_ns(const struct esi_member *m);
bool esi_view_is_settled(const struct esi_member *m, int64_t now_ns);

/* Returns the seat that owns `shard` by the loaded map; ESI_NO_SEAT: it is free. */
int esi_view_owner(const struct esi_member *m, int shard);
bool esi_view_owns(const struct esi_member *m, int shard);

/* Three degrees of contact with another seat: a status has come within a lease; within half a lease; and that
 * status shows that the peer receives this member's, too. */
bool esi_view_has_contact(const struct esi_member *m, int seat, int64_t now_ns);
bool esi_view_receives(const struct esi_member *m, int seat, int64_t now_ns);
bool esi_view_hears(const struct esi_member *m, int seat, int64_t now_ns);
int esi_view_heard_count(const struct esi_member *m, int64_t now_ns);

/* Returns whether another member has `seat` by the loaded row, and this one does not hear that id. */
bool esi_view_is_unheard(const struct esi_member *m, int seat, int64_t now_ns);

/* Sets the holder of each shard, since when it is free, and the counts. */
void esi_view_update_shards(struct esi_member *m, int64_t now_ns);

#endif
