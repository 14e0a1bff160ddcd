/* upgrade/trial/control.h - withdraws a refusal that an outage has caused.
 *
 * A fallback is cheap, but a refusal stops an unattended updater for good. So after a fallback the known good version
 * is the control, for a minute. If it fails in the same way, the new version was not the cause:
 *
 *   - If the crashes that caused the fallback have a kind, one crash of that kind is enough, also from before the trial.
 *     No other crashes count, however many.
 *   - Otherwise it must break the same rule, against its own earlier rate. Only crashes without a kind count for the sum.
 *
 * The node stays in the known good version in either case.
 *
 * Call from: the release handler. */
#ifndef UPGRADE_TRIAL_CONTROL_H
#define UPGRADE_TRIAL_CONTROL_H

#include "upgrade/load/version.h"
#include "upgrade/trial/trial.h"

/* The node has just fallen back from `bad`, which has `broken` a rule. Returns the rule of the control. */
enum esi_trial_rule esi_control_choose_rule(const struct esi_version *bad, enum esi_trial_rule broken);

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
