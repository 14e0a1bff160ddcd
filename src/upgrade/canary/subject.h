/* upgrade/canary/subject.h - what steps.c needs of the process on which it tries a version: a server (server.c) or a
 * listener (listener.c). Each keeps its state in static variables, because the next handler ends the trial of one that
 * has exited. Call from: the release handler. */
#ifndef UPGRADE_CANARY_SUBJECT_H
#define UPGRADE_CANARY_SUBJECT_H

#include "upgrade/command/request.h"
#include "upgrade/plan/plan.h"
#include "upgrade/trial/verdict.h"

/* Of the new version. */
struct esi_canary_progress {
    int64_t calls;           /* in this step */
    int64_t unanswered;      /* 0, unless only the new version has had timeouts */
    bool lacks_control;      /* the old version has had no calls at the time of those timeouts */
    struct esi_errors total; /* of all steps */
};

/* In all functions, ES_EPROTO means that the new version is worse. */
struct esi_canary_subject {
    /* Rejects what cannot work, before anything has changed. */
    es_err (*check)(es_pid pid, const struct esi_release_request *request, struct esi_upgrade_plan *plan);
    /* `spec` describes the child in the candidate. NULL: that does not declare it. */
    es_err (*open)(es_pid pid, const struct esi_release_request *request, const es_child_spec *spec);
    void (*begin_step)(int share);
    /* At 100 %, a version that is worse returns to the previous share, if that is above 0. */
    es_err (*poll)(void);
    /* There is no such share. Could an outage explain the last verdict? The versions are then compared at 50 %.
     * NULL: the subject reaches no such verdict. */
    bool (*suspects_outage)(void);
    struct esi_canary_progress (*progress)(void);
    /* Prints both versions. ES_EBUSY: not yet, so call it again. ES_ETIMEOUT: the step has to be repeated. */
    es_err (*end_step)(void);
    int64_t (*old_conversations)(void); /* NULL: none has to finish */
    void (*close)(bool takes_new);      /* also after `open` has failed */
};

extern const struct esi_canary_subject esi_canary_server, esi_canary_listener;

#endif
