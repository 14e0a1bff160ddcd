/* engset/os_signal.h - SIGHUP, SIGUSR1 and SIGUSR2 as messages. */
#ifndef ENGSET_OS_SIGNAL_H
#define ENGSET_OS_SIGNAL_H

#include <engset/base.h>
#include <signal.h>

ES_BEGIN_DECLS

/* Subscribes the calling process to a signal. Until it exits, it gets the message {os_signal, Number} when
 * the OS process gets the signal `number`: SIGHUP, SIGUSR1 or SIGUSR2. Each process that has subscribed gets
 * one message, even if it has subscribed twice. Signals with the same number that arrive close together may
 * be merged.
 *
 *     ES_ATOMS(os_signal);
 *     es_case(ES_TUPLE(os_signal, SIGHUP)) reload();
 *
 * The node handles the signal until it stops, even if the signal was ignored (nohup) or blocked. It drops a
 * signal that has no subscriber, and logs that. A later sigaction() takes the signal away from the node.
 *
 * The signal interrupts no call of a process, unless the program's loop drives the node. After
 * es_node_start(), block the signal in the program's threads if their calls must not fail with EINTR.
 *
 * In a simulated world the call succeeds and no signal arrives: a test sends the message itself.
 *   ES_EINVAL   `number` is another signal
 *   ES_EEXIST   the program has a handler for the signal, which is kept
 *   ES_ENOPROC  the caller is not a process
 *   ES_ENOMEM
 *
 * Process only. Source: OTP os:set_signal/2, Go's signal.Notify. */
ES_API ES_CHECKED es_err es_os_signal_subscribe(int number);

ES_END_DECLS
#endif
