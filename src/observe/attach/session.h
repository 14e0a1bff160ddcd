/* observe/attach/session.h - the thread that runs the queries of one watcher. */
#ifndef OBSERVE_ATTACH_SESSION_H
#define OBSERVE_ATTACH_SESSION_H

#include <engset/term.h>
#include "observe/etf.h"

enum { ESI_WATCHERS_MAX = 16 }; /* by pid, and as many by name */
#define ESI_TOO_MANY_WATCHERS "the node already has 16 watchers: close one of them"

struct esi_session;

/* Returns NULL, or why there is no session. `relay` gets the message `ok` when a reply is ready; ES_NO_PID:
 * the watcher has attached by pid. Any thread. */
const char *esi_session_open(const char *watcher, es_pid relay, struct esi_session **out);

/* The same for a session without a thread, whose queries run in esi_session_take(). A hang-up of `socket` cancels
 * them. Call from: the lent main thread (proc/node/main_thread.h). */
const char *esi_session_open_here(const char *watcher, int socket, struct esi_session **out);

/* Cancels the query that runs. Does not wait. Any thread. */
void esi_session_close(struct esi_session *session);

/* Starts a query, and takes `request`. The previous reply must have been taken. `restriction` is a constant:
 * why actions are refused, or NULL. Any thread. */
void esi_session_ask(struct esi_session *session, struct esi_etf_packet request, const char *restriction);

/* Takes the reply, for which a thread outside the runtime may wait. False: it is not ready. */
bool esi_session_take(struct esi_session *session, int64_t timeout_ms, struct esi_etf_packet *out);

/* Starts the threads of new sessions, and frees the sessions that have ended. The watchdog. */
void esi_sessions_update(void);

/* Cancels all queries, and waits for the threads. No session opens until esi_sessions_start(). Call it when
 * the watchdog has ended. */
void esi_sessions_stop(void);
void esi_sessions_start(void);

#endif
