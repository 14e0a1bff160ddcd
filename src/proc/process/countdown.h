/* proc/process/countdown.h - a signal that a process gets later, unless it has exited by then.
 *
 * A process has at most one countdown for each kind of signal. All functions: on behalf of `p`. */
#ifndef PROC_PROCESS_COUNTDOWN_H
#define PROC_PROCESS_COUNTDOWN_H

#include "proc/process/process.h"

/* Sends `signal`, which it owns, to `p` in `time_ms`. False: no memory. */
ES_CHECKED bool esi_countdown_start(struct esi_process *p, struct esi_message *signal, int64_t time_ms);

/* True also when the signal has been sent. Async-signal-safe. */
bool esi_countdown_exists(struct esi_process *p, const struct esi_signal_kind *kind);

/* Removes the countdown, if it exists. A signal that has been sent still arrives. */
void esi_countdown_cancel(struct esi_process *p, const struct esi_signal_kind *kind);

#endif
