/* upgrade/trial/killed_trials.h - refuses a version whose trials keep ending with a kill or a reset.
 *
 * A version that freezes its device leaves no crash behind, and an updater would install it again after each reset.
 * Call from: as attempts_io.h. */
#ifndef UPGRADE_TRIAL_KILLED_TRIALS_H
#define UPGRADE_TRIAL_KILLED_TRIALS_H

/* The node starts, and has read its record. Refuses the versions whose last three trials were killed. */
void esi_killed_trials_refuse(void);

/* Counts a trial of `version`, before its code runs. */
void esi_killed_trials_begin(const char *version);

/* Clears the count if that trial has ended or has lasted for ten minutes, or if the node has begun to stop. Call it
 * often during a trial. */
void esi_killed_trials_update(void);

/* Clears it because the node stops. */
void esi_killed_trials_close(void);

#endif
