/* behaviour/reply_watch.h - reports the replies to one server's calls to a higher layer, whichever process sends them.
 * The server notes its calls by a debug option of sys, so other servers pay nothing for that. Of more than some hundred
 * calls that are open at the same time, only a sample is reported. */
#ifndef BEHAVIOUR_REPLY_WATCH_H
#define BEHAVIOUR_REPLY_WATCH_H

#include <engset/match.h>
#include <engset/proc.h>

static inline bool esi_reply_is_error(es_term reply)
{
    return es_is(reply, es_am_error) || es_is(es_tuple_get(reply, 0), es_am_error);
}

/* Watches `server`, a behaviour of this node, instead of the one before it. The thread that sends a reply calls `count`,
 * which must not wait. This function does not wait either. ES_ENOMEM. Process only. */
es_err esi_reply_watch_begin(es_pid server, void (*count)(bool is_error));

/* Any thread. */
void esi_reply_watch_end(void);

/* ---- for debug.c, in the server ---- */

/* Is `option` the one that esi_reply_watch_begin() sends? */
bool esi_reply_watch_is_request(es_term option);

/* Notes a message that the server is about to handle. False: the server is no longer watched. */
bool esi_reply_watch_note(es_term message);

#endif
