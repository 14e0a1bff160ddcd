/* upgrade/load/score_types.h - all that the node counts for one version. trial/scores.h has the functions. */
#ifndef UPGRADE_LOAD_SCORE_TYPES_H
#define UPGRADE_LOAD_SCORE_TYPES_H

#include <engset/term.h>

enum esi_score {
    ESI_SCORE_CRASHES,
    ESI_SCORE_VIOLATIONS,   /* those of the crashes that broke a contract */
    ESI_SCORE_WITHOUT_KIND, /* those that have no kind */
    ESI_SCORE_TIMEOUTS,
    ESI_SCORE_FAILURES,        /* of es_release_count_failure() */
    ESI_SCORE_STARTS,          /* of behaviours */
    ESI_SCORE_FAILED_RESTARTS, /* of children */
    ESI_SCORES
};

enum { ESI_KINDS_MAX = 32, ESI_KIND_NAME_BYTES = 96 };

/* A kind of crash: trial/kinds.h. */
struct esi_kind {
    es_atom head;                                                    /* w 0: it is no atom */
    char function[ESI_KIND_NAME_BYTES], caller[ESI_KIND_NAME_BYTES]; /* "": unknown */
};

struct esi_kinds {
    int count;
    int64_t others; /* the crashes without a name or a slot */
    struct esi_kind_entry {
        struct esi_kind kind;
        int64_t count, last_ns;
    } all[ESI_KINDS_MAX];
};

/* The atomics are seq_cst: any thread may read them, and add to the counts. */
struct esi_scores {
    _Atomic int64_t since_ns; /* when the version became current, or a candidate; active time */
    _Atomic int64_t counts[ESI_SCORES];
    _Atomic uint64_t failing_supervisor; /* the last one that could not restart a child; 0: none */
    _Atomic uint64_t last_timed_out;     /* the pid id of the last server that has had a timeout */
    _Atomic uint64_t last_failure;       /* an atom: the cause of the last failure */
    struct esi_kinds kinds;              /* under the lock of esi_baseline */
    /* By the index of a kind in the baseline: this version has no function of that name. */
    _Atomic(bool) lacks_function[ESI_KINDS_MAX];
};

#endif
