/* observe/attach/listener.h - the Unix socket for watchers that attach by pid. It closes by itself soon after
 * the last of them has gone. */
#ifndef OBSERVE_ATTACH_LISTENER_H
#define OBSERVE_ATTACH_LISTENER_H

/* Has no effect while the listener runs or ends, or if there is no thread: the watcher repeats its signal.
 * The watchdog. */
void esi_attach_listener_start(void);

/* Waits for its threads. Call it after esi_sessions_stop(). */
void esi_attach_listener_stop(void);

#endif
