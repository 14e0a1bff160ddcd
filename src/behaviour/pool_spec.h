/* behaviour/pool_spec.h - what an upgrade needs to know of a pool. */
#ifndef BEHAVIOUR_POOL_SPEC_H
#define BEHAVIOUR_POOL_SPEC_H

#include <engset/pool.h>

/* Returns what is wrong with .grace_ms, .isolated or .isolation, or NULL. `spec` has a worker. */
const char *esi_pool_why_not(const es_pool_spec *spec);

/* How the isolated workers of a pool's present version start. */
struct esi_pool_starts {
    bool has_succeeded;
    int64_t failure_count;
    es_term reason;     /* of the last failure. The caller owns it */
    int64_t longest_ms; /* the age of the oldest start that is in progress; 0: there is none */
};

/* The errors are those of es_try_call(). Process only. */
es_err esi_pool_read_starts(es_pid pool, int64_t timeout_ms, struct esi_pool_starts *out);

#endif
