/* upgrade/switch/changeover.h - takes the behaviours of the current version to another one: all of them, or
 * none. Call from: the release handler. */
#ifndef UPGRADE_SWITCH_CHANGEOVER_H
#define UPGRADE_SWITCH_CHANGEOVER_H

#include "upgrade/convert/plan_steps.h"

struct esi_changeover {
    enum {
        ESI_CHANGEOVER_WHOLE,
        ESI_CHANGEOVER_DRY,    /* converts the states, and drops the results */
        ESI_CHANGEOVER_FORCED, /* waits for no process, also of the last change; one that fails ends */
    } mode;
    /* A dry run of the supervisors, which precedes a change with this `mode`. Before a forced one it waits only for a
     * moment. */
    bool is_survey;
    const struct esi_version *from; /* NULL: the current one */
    struct esi_version *to;
    int64_t timeout_ms;
    bool skips; /* a process that reaches no safe point within `timeout_ms` becomes lazy */
    bool kills; /* ends the processes that are late from the last change, unless they run `to` */
    /* Gets the number of processes for each route; `route` NULL: of the event managers. May be NULL. */
    void (*on_route)(const struct esi_route *route, int64_t processes, void *context);
    void *context;

    /* The results. */
    int64_t processes;
    int64_t late; /* they change over when their callback has returned */
    int64_t longest_pause_ns;
};

/* Takes over `routes`, and leaves it empty. After ES_OK `to` is the current version, unless the run was dry.
 * After an error nothing has changed: ES_EINVAL, ES_ETIMEOUT, ES_ECLOSED (a supervisor has ended), ES_ENOMEM,
 * and ES_EBUSY as below. */
es_err esi_changeover_run(struct esi_changeover *changeover, struct esi_routes *routes);

/* After a commit: waits up to `wait_ms` for the supervisors. False: one has not changed over yet. */
bool esi_changeover_await_supervisors(int64_t wait_ms);

/* ES_EINVAL: a callback `configure` has crashed since the last commit. */
es_err esi_changeover_check_configure(void);

/* Frees what is left of the last change, and kills a process whose conversion is overdue. ES_EBUSY: a process
 * is still late after `wait_ms`, and es_last_detail() names it. */
es_err esi_changeover_settle(int64_t wait_ms);

/* Kills the processes that have not left `version` in the last change after `wait_ms`, except supervisors.
 * Its late HTTP handlers are killed at the end of their grace. */
void esi_changeover_kill_late(const struct esi_version *version, int64_t wait_ms);

/* Ends a change whose leader has ended. Does not wait. */
void esi_changeover_abandon(void);

/* Forgets the last change. None of its members may still use it. */
void esi_changeover_clear(void);

#endif
