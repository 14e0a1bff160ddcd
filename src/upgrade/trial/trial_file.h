/* upgrade/trial/trial_file.h - the file `trial`, by which a start notices that it leaves a version on trial.
 * docs/upgrades/release-directory.md has the format. A simulated world has no such file.
 * Call from: the release handler, and before it the process that opens the release. */
#ifndef UPGRADE_TRIAL_TRIAL_FILE_H
#define UPGRADE_TRIAL_TRIAL_FILE_H

/* The node has chosen its version. If the file names another one that was on trial, sets ESI_NOTE_TRIAL_LEFT. */
void esi_trial_file_read(void);

/* Clears that note: the operator has changed or promoted a version. */
void esi_trial_file_forget(void);

/* Writes or removes the file if the version on trial has changed. A failure is logged. */
void esi_trial_file_update(void);

#endif
