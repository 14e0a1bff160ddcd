/* supervise/transition.h - a supervisor's part in a change of version. upgrade/plan/ orders the steps of all
 * supervisors; each of them only keeps its list, and starts or stops a child on request.
 *
 * Around the commit, the list differs from the specification in two ways:
 *
 *   a *guest* runs, but the specification does not list it: not yet, or no longer. It is never restarted.
 *   a *due* child is listed, but has yet to start.
 *
 * The leader may be killed, or may not wait for a busy supervisor. Once nobody leads, the supervisor therefore stops its
 * guests and starts its due children by itself. */
#ifndef SUPERVISE_TRANSITION_H
#define SUPERVISE_TRANSITION_H

#include <engset/supervisor.h>

/* The call {'$transition', Step, Operand} has the reply `ok` or {error, Reason}. A child that is gone is no error. */
ES_ATOM(transition_request, "$transition");

/* A guest that exits with {shutdown, started_too_early} starts again after the commit. */
ES_ATOMS(started_too_early);

enum esi_transition_step {
    ESI_TRANSITION_ADD, /* starts a guest; the operand is {PackedSpec, the id of the child that follows it} */
    ESI_TRANSITION_STOP,    /* by id. A guest is removed, and another child becomes due */
    ESI_TRANSITION_START,   /* by id, if the child is due. After a failure it stays due */
    ESI_TRANSITION_RESTART, /* by pid, for ES_SIMPLE_ONE_FOR_ONE */
    ESI_TRANSITION_RETRY,   /* repeats the last restart that has failed */
};

struct esi_supervisor;

/* Set before a release opens. Both run in the supervisor, outside the runtime. */
extern struct esi_transition_hooks {
    /* The supervisor has prepared to take the specification `next`. ES_ENOMEM. */
    es_err (*report)(const struct esi_supervisor *supervisor, const es_supervisor_spec *next);
    bool (*has_leader)(void);
} esi_transition_hooks;

/* When a process last waited for a due child; 0: never. No heartbeat counts as missed then. */
extern _Atomic(uint64_t) esi_transition_waited_ns;

#endif
