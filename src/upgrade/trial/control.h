/* upgrade/trial/control.h - withdraws a refusal that an outage has caused.
 *
 * A fallback is cheap, but a refusal stops an unattended updater for good. So after a fallback the known good version
 * is the control: for a minute it must pass the rule that the new one has failed, against its own earlier rate. If it
 * fails too, the new version was not the cause. The node stays in the known good version in either case.
 *
 * Call from: the release handler. */
#ifndef UPGRADE_TRIAL_CONTROL_H
#define UPGRADE_TRIAL_CONTROL_H

#include "upgrade/load/version.h"

/* The node has fallen back from `refused`, and has recorded the refusal. Without this call, the phase of the control
 * ends at the next check. */
void esi_control_begin(const struct esi_version *refused);

/* Ends the control if it is decided or its time is over, and withdraws the refusal if that is due. */
void esi_control_settle(void);

/* Does the same, and runs the checks that are due. Returns the time until the next call, or ES_INFINITY. Call it after
 * each fallback and each command. */
int64_t esi_control_check(void);

/* Forgets the refusal of an earlier control. */
void esi_control_clear(void);

#endif
