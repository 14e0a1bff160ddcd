/* supervise/child_list.h - a supervisor's children in the order of their start, found by id and by pid.
 * child.c starts them and stop.c stops them. */
#ifndef SUPERVISE_CHILD_LIST_H
#define SUPERVISE_CHILD_LIST_H

#include <engset/supervisor.h>
#include "base/list.h"
#include "base/map.h"
#include "platform/spin.h"

/* Writes a field that snapshot.c reads in another thread. Only the supervisor writes. relaxed: each field is
 * only shown. */
#define ESI_CHILD_PUBLISH(field, value) __atomic_store_n(&(field), (value), __ATOMIC_RELAXED)

enum esi_child_state {
    ESI_CHILD_DOWN,       /* kept, but does not run */
    ESI_CHILD_UP,         /* runs as `pid` */
    ESI_CHILD_RESTARTING, /* waits for the next try of its restart */
};

/* A supervisor may have a million children. So the fields that only a child with an id needs are in struct
 * esi_named_child. */
struct esi_child {
    struct esi_list in_order;
    /* While the child is up, its key is {pid.id, 0}; while it is restarting, {esi_child_ticket(), 0}. */
    struct esi_map_node in_map;
    const es_child_spec *spec;
    es_term args;   /* from es_keep(); the process owns it */
    es_pid pid;     /* while it is up; afterwards the last pid that it had */
    int64_t number; /* its place in the order; numbers may be missing */
    /* When it came up. 0: that run was counted, or the child has no back-off. */
    int64_t since_ns;
    struct {
        uint64_t id, pid;
    } timer;               /* the reference of a delayed restart or a heartbeat; id 0: none */
    int32_t tries;         /* restarts in a row, for the back-off */
    uint16_t restarts;     /* stays at UINT16_MAX */
    uint8_t state;         /* enum esi_child_state */
    bool has_answered : 1; /* since the last heartbeat request */
    bool has_own_spec : 1; /* `spec` is freed with the child, by es_free() */
    bool is_named : 1;     /* it is the first member of a struct esi_named_child */
    /* Its last start found no place or no memory. The next try does not count as another restart. */
    bool waits_for_room : 1;
    bool is_proxied : 1;           /* a proxy has its name: proxied.h */
    bool has_via : 1;              /* from es_find_or_start_child(): `args` is {Name, Args} */
    bool is_guest : 1, is_due : 1; /* transition.h */
};
_Static_assert(sizeof(struct esi_child) <= 128, "a million of them are to be small");

/* What is shown of a child. The children without an id have one summary together. */
struct esi_child_summary {
    uintptr_t code; /* the address of its behaviour or start function */
    int64_t restarts;
    int64_t restarted_ns, backoff_ms; /* of the last restart; 0: none */
    bool is_supervisor, is_isolated, is_permanent;
};

struct esi_named_child {
    struct esi_child child;
    struct esi_map_node by_id; /* {the atom's word, 0} */
    es_atom id;
    bool was_waiting;        /* for respec.c */
    es_restart last_restart; /* once it is gone */
    struct esi_child_summary summary;
};

struct esi_child_list {
    struct esi_list order;
    struct esi_map by_pid, by_id, by_ticket; /* by_ticket: the children that are restarting */
    /* The records of declared children that have finished or were deleted, so that no upgrade brings them back. Only
     * their `by_id` and `last_restart` are valid. */
    struct esi_map gone;
    int64_t count, next_number, up, restarting, supervisors;

    /* For snapshot.c. The lock guards the changes of order, count, next_number and cursor; it is taken last. */
    struct esi_spin lock;
    struct esi_list *cursor;          /* the child that a reader copies next */
    const struct esi_child *starting; /* the supervisor waits for its start; or NULL */
    int64_t last_restarted;           /* the number of that child */
    struct esi_child_summary unnamed;
};

void esi_child_list_init(struct esi_child_list *children);

/* Adds a child that is down at the end of the order. The list owns it. `id`: an atom that no other child
 * has, or none. NULL: no memory. */
struct esi_child *esi_child_list_add(struct esi_child_list *children, const es_child_spec *spec, es_term id,
                                     es_term args);

/* The child's id, an atom; or none. */
es_term esi_child_id(const struct esi_child *child);

/* The child is started by `spec` from now on. */
void esi_child_list_describe(struct esi_child_list *children, struct esi_child *child,
                             const es_child_spec *spec);

struct esi_child_summary *esi_child_summary(struct esi_child_list *children, struct esi_child *child);

/* Copies to `summary` what it shows of `spec`. */
void esi_child_summarize(struct esi_child_summary *summary, const es_child_spec *spec);

/* Counts a try to restart the child. */
void esi_child_count_restart(struct esi_child_list *children, struct esi_child *child, int64_t now_ns);

/* Makes the child the last one of the order. */
void esi_child_list_move_last(struct esi_child_list *children, struct esi_child *child);

/* A child with another restart type counts as a new one. */
bool esi_child_list_is_gone(const struct esi_child_list *children, es_atom id, es_restart restart);

/* Removes the child's record. The caller must not use it again. */
void esi_child_list_remove(struct esi_child_list *children, struct esi_child *child);

/* Frees all records when the process and its memory are gone. Sends no message. Call from inside the
 * runtime. */
void esi_child_list_fini(struct esi_child_list *children);

struct esi_child *esi_child_list_by_pid(const struct esi_child_list *children, es_pid pid);
struct esi_child *esi_child_list_by_id(const struct esi_child_list *children, es_term id);

/* The key of a child that is restarting: its id, or else the id of its last pid. */
uint64_t esi_child_ticket(const struct esi_child *child);

/* Finds the child that is restarting with that ticket. */
struct esi_child *esi_child_list_restarting(const struct esi_child_list *children, uint64_t ticket);

/* The only function that changes `state`:   DOWN <-> UP <-> RESTARTING -> DOWN, DOWN -> RESTARTING. `pid` is
 * used for UP. */
void esi_child_go(struct esi_child_list *children, struct esi_child *child, enum esi_child_state state,
                  es_pid pid);

#define ESI_CHILD_OF(node) ESI_CONTAINER_OF((node), struct esi_child, in_order)

#endif
