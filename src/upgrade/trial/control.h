/* upgrade/trial/control.h - withdraws a refusal that an outage has caused.
 *
 * A fallback is cheap, but a refusal stops an unattended updater for good. So after a fallback the known good version
 * is the control: for a minute it must pass the rule that the new one has failed, against its own earlier rate. If it
 * fails too, the new version was not the cause. The node stays in the known good version in either case.
 *
 * Call from: the release handler. */
#ifndef UPGRADE_TRIAL_CONTROL_H
#define UPGRADE_TRIAL_CONTROL_H

#include "upgrade/trial/alarm.h"

/* The node has fallen back from `refused` because of `rule`, and has recorded the refusal. The caller has called
 * esi_release_set_control() before the fallback. */
void esi_control_begin(const char *refused, enum esi_alarm rule);

/* Runs the checks that are due, and withdraws the refusal or ends the control. Returns the time until the next call,
 * or ES_INFINITY. Call it after each fallback and each command. */
int64_t esi_control_check(void);

/* Forgets the control of an earlier node. */
void esi_control_clear(void);

#endif
