/* proc/node/stop_signal.h - OS signals while a node runs. SIGTERM and SIGINT stop the node in order; a second
 * signal of the same number ends the OS process at once. SIGPIPE does nothing, and SIGHUP and SIGUSR1 go to
 * os_signal.h. A signal for which the program has set an action keeps that action. Source: OTP's
 * erl_signal_server for SIGTERM. */
#ifndef PROC_NODE_STOP_SIGNAL_H
#define PROC_NODE_STOP_SIGNAL_H

#include <stdbool.h>

/* From here on `stop` is called at SIGTERM and SIGINT: in a signal handler, on any thread that does not
 * belong to the node. It is not called for a second signal of the same number. */
void esi_stop_signal_start(void (*stop)(void));

/* Stops the node as a first SIGTERM does, or raises that signal if the program has a handler for it. False: the
 * program stops the node itself, and has no handler. Any thread, while the node runs. */
bool esi_stop_signal_request(void);

/* Restores the default actions. */
void esi_stop_signal_end(void);

#endif
