/* upgrade/trial/lifecycle.h - what the release handler tells the trial. Each function changes the phase of trial.h, and
 * with it the scores, the checks and the files that belong to that phase.
 *
 *   open --> start --> prepare --> begin switch --> commit switch --> promote
 *                                       +---------> abort switch
 *
 * Call from: the release handler, and before it the process that opens the release. */
#ifndef UPGRADE_TRIAL_LIFECYCLE_H
#define UPGRADE_TRIAL_LIFECYCLE_H

#include "upgrade/load/version.h"
#include "upgrade/trial/trial.h"

/* Forgets all that an earlier node of this OS process has left. */
void esi_trial_open(void);

/* The node is about to start in `version`. After a restart by command that version is on trial. */
void esi_trial_start(struct esi_version *version);

/* `version` is about to become the candidate, whose code then runs. */
void esi_trial_prepare(struct esi_version *version);

/* The processes are about to switch to `to`. Returns the state before, for one of the next two functions. */
struct esi_trial_state esi_trial_begin_switch(struct esi_version *to);
void esi_trial_abort_switch(struct esi_trial_state before);
void esi_trial_commit_switch(struct esi_trial_state before, const struct esi_version *from, bool is_fallback);

/* The record has the current version as known good now. */
void esi_trial_promote(void);

/* Begins or ends the trial as the record requires, after a command that has failed halfway. */
void esi_trial_follow_record(void);

/* Updates the files that tell the next start about the trial. Call it after each command, and between them. */
void esi_trial_update_files(void);

#endif
