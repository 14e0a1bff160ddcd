/* supervise/snapshot.h - lets other threads read the supervisors of the node, their children and the last
 * restarts. A reader sends no request, so it also reads a supervisor that is busy or stuck. Nothing here
 * allocates. */
#ifndef SUPERVISE_SNAPSHOT_H
#define SUPERVISE_SNAPSHOT_H

#include "supervise/child_list.h"

enum { ESI_RESTARTS_KEPT = 256, ESI_SNAPSHOT_NAME_BYTES = 48 };

/* Copied from the spec, whose module may be unloaded. */
struct esi_sup_flags {
    char name[ESI_SNAPSHOT_NAME_BYTES];
    char child_name[ESI_SNAPSHOT_NAME_BYTES]; /* of ES_SIMPLE_ONE_FOR_ONE */
    es_strategy strategy;
    int64_t intensity, period_ns;
};

/* ---- for the supervisor ---- */

enum esi_stopping {
    ESI_STOPPING_NONE,
    ESI_STOPPING_CHILD,
    ESI_STOPPING_UNLIMITED, /* a worker whose shutdown time is ES_INFINITY */
};

/* A supervisor's entry in the table of supervisors. All zero: it is not in the table. */
struct esi_sup_entry {
    struct esi_map_node in_table;
    struct esi_child_list *children;
    struct esi_sup_flags flags;
    _Atomic(uint8_t) stopping; /* enum esi_stopping. relaxed: a hint that is read repeatedly */
    /* While it is stopping a child: the child's pid id and its id, an atom. 0: all children. relaxed, likewise */
    _Atomic(uint64_t) stopping_pid, stopping_id;
    /* When it kills that child. relaxed: the child reads it after the exit signal, which is sent later */
    _Atomic(uint64_t) stopping_deadline_ns;
};

/* Adds the calling supervisor to the table as a root, or changes its flags. */
void esi_sup_publish(struct esi_sup_entry *entry, struct esi_child_list *children,
                     const struct esi_sup_flags *flags);

/* Removes the entry. No reader uses the children afterwards. In the runtime. */
void esi_sup_unpublish(struct esi_sup_entry *entry);

/* `child` has been started. If it is a supervisor, it is no root any more. */
void esi_sup_adopt(es_pid child);

/* Records a restart that counts for the intensity. */
void esi_restart_history_add(const struct esi_sup_entry *entry, const struct esi_child *child,
                             int64_t now_ns);

/* Returns a supervisor that is suspended, or that has been asked to exit and is not stopping a child;
 * ES_NO_PID: there is none. Any thread. */
es_pid esi_sup_find_unresponsive(void);

/* The same for a supervisor that is ESI_STOPPING_UNLIMITED. */
es_pid esi_sup_find_unlimited(void);

/* Returns when a supervisor that is stopping the caller, or one of its ancestors, kills that child;
 * ESI_NO_DEADLINE: none does. Process only. */
uint64_t esi_sup_stop_deadline_ns(void);

/* ---- for threads outside the runtime ---- */

/* Writes which child the innermost supervisor that is stopping one waits for. False: there is none. */
bool esi_sup_describe_stop(char *text, size_t size);

struct esi_restart_event {
    es_pid supervisor, pid; /* `pid` has ended */
    int64_t child;          /* its number, which a restart does not change */
    int64_t at_ns;
    es_atom id; /* of the child; 0: none */
};

/* Copies the last restarts, newest first, and returns their number. `*total` counts all since the node's
 * start. */
size_t esi_restart_history_read(struct esi_restart_event out[ESI_RESTARTS_KEPT], int64_t *total);
int64_t esi_restart_history_total(void);

/* Returns the next supervisor that is no child of another one. ES_NO_PID stands before the first and after the
 * last. */
es_pid esi_sup_next_root(es_pid after);

struct esi_sup_snapshot {
    struct esi_sup_flags flags;
    int64_t count, up, restarting; /* children */
    bool is_starting;              /* it waits for the start of a child */
    struct esi_child_summary unnamed;
};

struct esi_child_snapshot {
    es_atom id; /* 0: none */
    es_pid pid; /* none unless it is up */
    es_pid last_pid;
    enum esi_child_state state;
    bool is_starting;
    struct esi_child_summary summary;
};

/* Reads a supervisor. False: `pid` is none. */
bool esi_sup_read(es_pid pid, struct esi_sup_snapshot *out);

/* Is `pid` a supervisor that restarts `child`, which it has started, after any exit? */
bool esi_sup_has_permanent_child(es_pid pid, es_pid child);

/* Calls `visit` for the children of `pid` in their order, until it returns false. The supervisor runs
 * meanwhile. `visit` must not call this function. */
void esi_sup_read_children(es_pid pid, bool (*visit)(const struct esi_child_snapshot *child, void *context),
                           void *context);

#endif
