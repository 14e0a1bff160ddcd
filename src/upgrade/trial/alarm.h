/* upgrade/trial/alarm.h - counts the faults of each version where they happen, and raises the alarm of trial.h if the
 * current version has too many. Any thread. */
#ifndef UPGRADE_TRIAL_ALARM_H
#define UPGRADE_TRIAL_ALARM_H

#include <engset/term.h>

/* The hooks of the lower modules, which command/open.c registers. */
struct esi_process;
void esi_release_crashed(const struct esi_process *self, es_term reason);
void esi_release_isolated_exited(es_atom version, es_term reason);
void esi_release_timed_out(uint64_t server, bool is_call);
void esi_release_restart_failed(const void *address);
bool esi_release_goes_back(const void *address);

/* Kills a process. For a while its supervisor does not give up. */
void esi_release_kill(es_pid pid);

#endif
