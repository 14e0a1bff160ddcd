/* upgrade/switch/member_safe_point.h - the processes that take part in a change of version, and what each of
 * them does.
 *
 * A member acts at a *safe point*: between two messages, when ESI_FLAG_SAFE_POINT is set. changeover.c leads.
 *
 *   FREE --asked--> ASKED --prepares--> WORKING --> SUSPENDED --commit or undo--> WORKING --> DONE
 *    ^                                    | fails    |
 *    |                                    v          +--another member waits for it-------> RESUMED
 *    |                                   DONE                                                  |
 *    +------------------------------------ WORKING <-----------------undoes--------------------+
 *
 * A *lazy* member is not asked before the commit. It prepares and commits in one safe point after it. The
 * leader may make a member lazy that is ASKED and reaches no safe point.
 *
 * I1  The change is committed only while all members that are not lazy are SUSPENDED.
 * I2  A member that is SUSPENDED handles no message, so its converted state is up to date.
 * I3  All members have the flag before the lock is released after the commit. So no process begins a message
 *     in the old version after another one has run the new version.
 * I4  A process that becomes a behaviour during a change is a member, or takes the new version.
 *
 * The model is models/changeover.pml. */
#ifndef UPGRADE_SWITCH_MEMBER_SAFE_POINT_H
#define UPGRADE_SWITCH_MEMBER_SAFE_POINT_H

#include <pthread.h>
#include "base/map.h"
#include "behaviour/move.h"

enum esi_change_phase {
    ESI_CHANGE_NONE,
    ESI_CHANGE_TRIED, /* a dry run: each member prepares, and undoes that at once */
    ESI_CHANGE_PREPARED,
    ESI_CHANGE_COMMITTED,
    ESI_CHANGE_UNDONE,
    ESI_CHANGE_PHASES
};

enum esi_member_state {
    ESI_MEMBER_LAZY,
    ESI_MEMBER_FREE,
    ESI_MEMBER_ASKED,
    ESI_MEMBER_WORKING,
    ESI_MEMBER_SUSPENDED,
    ESI_MEMBER_RESUMED,
    ESI_MEMBER_DONE,
    ESI_MEMBER_STATES
};

struct esi_member {
    struct esi_map_node in_map; /* {pid id, 0} */
    struct esi_list in_state;
    struct esi_member *older; /* all members; does not change, so it is read without the lock */
    uint8_t state;
    bool is_supervisor, is_lazy; /* only the leader changes `is_lazy` */
    bool is_needed;              /* the change fails if it ends before the commit */
    bool is_blocked;             /* after the commit: it calls a member that is late */
    uint64_t begun_ns;           /* when it began its work after the commit */
    /* Only the member's process uses these. */
    bool has_crashed;
    struct esi_move *move;
    uint64_t suspended_ns;
};

/* The lock guards all of it. It is taken in the runtime only. The locks of the scheduler and of atoms may be
 * taken while it is held. */
struct esi_change {
    pthread_mutex_t lock;
    _Atomic(enum esi_change_phase) phase; /* seq_cst: see esi_member_begins() */
    struct esi_routes routes;
    bool is_forced; /* all members are lazy; one that cannot be converted ends */
    struct esi_map by_pid;
    struct esi_member *newest;
    struct esi_list in_state[ESI_MEMBER_STATES];
    int64_t count[ESI_MEMBER_STATES], total;
    int64_t *count_of_route; /* by the index in `routes`; one more for the event managers */
    uint64_t steps;          /* grows whenever a member changes its state */
    uint64_t longest_pause_ns;
    uint64_t leader; /* the pid id of the process to wake */
    es_err error;    /* of the first member that has failed */
    uint64_t failed; /* its pid id */
    char reason[ESI_DETAIL_BYTES];
    char configure_crash[ESI_DETAIL_BYTES]; /* the first one after the commit; "": none */
    int64_t supervisors_left;               /* that are not done */
};
extern struct esi_change esi_change;

static inline uint64_t esi_member_id(const struct esi_member *member)
{
    return member->in_map.key.a;
}

/* ---- with the lock held ---- */

/* Makes the process `id`, which runs `function`, a member if a route concerns it. Returns the new member,
 * FREE or LAZY; NULL: no route concerns it, or it is a member already. Without memory the change fails. */
struct esi_member *esi_member_add(uint64_t id, void (*function)(void));

struct esi_member *esi_member_find(uint64_t id);

/* The only function that changes `state`. */
void esi_member_set_state(struct esi_member *member, enum esi_member_state state);

/* Records the first failure. */
void esi_member_fail(uint64_t id, es_err error, const char *text);

/* ---- with or without it ---- */

/* Makes the process stop at a safe point before its next message. esi_member_wake() also wakes it. */
void esi_member_flag(uint64_t id);
void esi_member_wake(uint64_t id);

/* The hooks of the lower modules, which command/open.c registers. */
bool esi_member_safe_point(struct esi_process *self);
const es_behaviour *esi_member_begins(struct esi_process *self, const es_behaviour *behaviour);
void esi_member_crashed(const struct esi_process *self, es_term reason);
void esi_member_conversion_failed(struct esi_process *self, es_term reason);

#endif
