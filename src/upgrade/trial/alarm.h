/* upgrade/trial/alarm.h - the alarm that makes the node fall back from a version on trial. Its state is
 * atomic (seq_cst): any thread may read it. */
#ifndef UPGRADE_TRIAL_ALARM_H
#define UPGRADE_TRIAL_ALARM_H

#include <engset/term.h>

/* The cause of a fall-back. */
enum esi_alarm {
    ESI_ALARM_NONE,
    ESI_ALARM_CRASHES,
    ESI_ALARM_KIND, /* of crashes: trial/kinds.h */
    ESI_ALARM_INTENSITY,
    ESI_ALARM_TIMEOUTS,
    ESI_ALARM_FAILURES, /* of es_release_count_failure() */
    ESI_ALARM_HANG,
    ESI_ALARM_HEALTH,
    ESI_ALARM_ASKED, /* by command, while a proxy runs */
    ESI_ALARM_STUCK  /* the fall-back has failed */
};

/* A release opens: there is no trial and no alarm. */
void esi_release_clear_alarm(void);

/* Only the release handler begins and ends a trial, and before it the process that opens the release. */
void esi_release_set_on_trial(bool value);
bool esi_release_is_on_trial(void);

enum esi_alarm esi_release_alarm(void);
/* True: the alarm is neither ESI_ALARM_NONE nor ESI_ALARM_STUCK. */
bool esi_release_alarm_is_raised(void);

/* Applies `rule` to the known good version too: trial/control.h. ESI_ALARM_NONE: no rule. That version raises no
 * alarm, but fails the control. */
void esi_release_set_control(enum esi_alarm rule);
bool esi_release_has_failed_control(void);

/* True: the current version is on trial, or is the control for `rule`. */
bool esi_release_applies_rule(enum esi_alarm rule);

/* Returns the last server that has had a timeout in a trial. */
es_pid esi_release_last_timed_out(void);

/* Returns the cause of the last failure that the program has counted in a trial. */
es_atom esi_release_last_failure(void);

/* Kills a process. For a while its supervisor does not give up. */
void esi_release_kill(es_pid pid);

/* The same delay without a kill. */
void esi_release_delay_giving_up(void);

/* While children stop and start for a change, their callers may fail. No crash counts then, and no supervisor gives up. */
void esi_release_set_lenient(bool value);

/* Sets the alarm if it is ESI_ALARM_NONE, and wakes the handler. In the runtime. */
void esi_release_raise_alarm(enum esi_alarm cause);
/* Sets the alarm to ESI_ALARM_NONE, or a raised one to ESI_ALARM_STUCK. Only these two functions change
 * it. */
void esi_release_end_alarm(enum esi_alarm outcome);

/* The hooks of the lower modules, which open.c registers. */
struct esi_process;
void esi_release_crashed(const struct esi_process *self, es_term reason);
void esi_release_timed_out(uint64_t server, bool is_call);
void esi_release_restart_failed(const void *address);
bool esi_release_goes_back(const void *address);

/* A canary may crash the servers of the current version. While one runs, no supervisor gives up over those. */
void esi_release_set_has_canary(bool has_canary);
bool esi_release_has_spared_supervisor(void);

#endif
