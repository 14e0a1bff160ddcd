/* proc/node/os_signal.h - turns OS signals into messages: engset/os_signal.h. The handler only notes a signal,
 * and the watchdog sends the messages. */
#ifndef PROC_NODE_OS_SIGNAL_H
#define PROC_NODE_OS_SIGNAL_H

#include <signal.h>
#include <stdbool.h>

/* The handler for SIGHUP, SIGUSR1 and SIGUSR2. */
void esi_os_signal_handler(int number);

/* `wake` makes the watchdog call esi_os_signals_deliver(), and is async-signal-safe. Call from: the thread that
 * starts the node, before there is a watchdog. */
void esi_os_signals_start(void (*wake)(void));

/* Sends the messages for the signals that have arrived. The watchdog. */
void esi_os_signals_deliver(void);

/* Restores the actions that subscriptions have replaced. Call it when the watchdog has ended. */
void esi_os_signals_stop(void);

/* Had the thread that started the node blocked that signal? Any process. */
bool esi_os_signal_was_blocked(int number);

/* A successor must not die of a signal that its predecessor survives. So it is started with the signals of the first
 * function blocked. It calls the second one before main(), which gives them the handler and unblocks them. */
void esi_os_signals_survived(sigset_t *out);
void esi_os_signals_adopt_blocked(void);

#endif
